import { type Epoch, type GroupId, groupOf, parseId, type TransactionId } from '@verdict/protocol'
import { BoundedMap } from '@verdict/runtime/internal'

/** Most groups that are remembered. The transactions of a further one wait for `prepare`. */
const maxGroups = 64

/** An id of at most this age is never old. A new group has only a few epochs, and an idle client lags behind. */
const youngEpochs = 6

/** The epochs in which a group decides transactions, as its leader has last reported them. */
export interface EpochRange {
  readonly epoch: Epoch
  readonly horizon: Epoch
}

/** Tells which transactions an instance may prepare at the request of their owner (rule R35). */
export class GroupEpochs {
  readonly #ranges = new BoundedMap<GroupId, EpochRange>(maxGroups)

  /** The latest report replaces the earlier one, also if it is lower: the group may have been restored. */
  note(group: GroupId, { epoch, horizon }: EpochRange): void {
    this.#ranges.set(group, { epoch, horizon })
  }

  /**
   * Whether the group of this id exists, and can decide it. A leader checks that before it sends `prepare`. Without
   * this check, a faulty client could leave a prepared branch that no group ends, or stop a group with one voter (rule
   * R15).
   */
  isDecidable(id: TransactionId): boolean {
    const range = this.#ranges.get(groupOf(id))
    const { epoch } = parseId(id)
    return range !== undefined && range.horizon < epoch && epoch <= range.epoch
  }

  /**
   * Whether to offer the owner that it may send `seal`. A kept id in the older half of the retention could
   * expire while its `seal` is on the way. The group could then record no outcome, and the prepared branch would wait
   * for an operator.
   */
  offersSeal(id: TransactionId): boolean {
    const range = this.#ranges.get(groupOf(id))
    const { epoch } = parseId(id)
    const isOld = range !== undefined && range.epoch - epoch > Math.max(youngEpochs, epoch - range.horizon)
    return !isOld && this.isDecidable(id)
  }
}

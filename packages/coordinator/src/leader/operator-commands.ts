import {
  digestOf,
  type HazardKind,
  isOpen,
  type Operate,
  type Operated,
  type Order,
  type OwnerName,
  type ParticipantName,
  parseId,
  type ReplyAddress,
  type Resolution,
  reasonCodes,
  type TransactionId,
} from '@verdict/protocol'
import { lookUp } from '../core/inquiry.ts'
import type { Command, CommandOf } from '../core/machine/command.ts'
import type { Applied } from '../core/machine/decisions.ts'
import { isRollbackForced } from '../core/machine/forced-rollbacks.ts'
import { formatOf, lateHazardsFormat, retainingFormat } from '../core/machine/format.ts'
import { isResolved, resolvedHazards, wasResolved } from '../core/machine/hazards.ts'
import { isEndAwaited, recordOf, type StoredRecord } from '../core/machine/records.ts'
import { epochOf, horizonOf } from '../core/machine/retention.ts'
import type { Commits } from './commits.ts'
import type { Deliveries } from './deliveries.ts'
import { type LeaderContext, unanswered } from './leader-context.ts'
import type { Unaccounted } from './unaccounted.ts'

/** What an operator resolves for a branch that has reported no hazard. */
const neverAcknowledged: readonly HazardKind[] = ['never-acknowledged']

type OrderOf<Kind extends Order['kind']> = Extract<Order, { kind: Kind }>

/**
 * Carries out operators' commands for transactions (rule R16). An operator's decision is an ordinary log entry, and
 * never replaces an existing record. If a proposal fails, no reply is sent, so the command line retries and finds
 * whatever is recorded by then.
 */
export class OperatorCommands {
  readonly #context: LeaderContext
  readonly #commits: Commits
  readonly #deliveries: Deliveries
  readonly #unaccounted: Unaccounted

  constructor(context: LeaderContext, commits: Commits, deliveries: Deliveries, unaccounted: Unaccounted) {
    this.#context = context
    this.#commits = commits
    this.#deliveries = deliveries
    this.#unaccounted = unaccounted
  }

  /** Handles a command. `as` is the owner name under which it was sent. */
  take({ id, order }: Operate, as: OwnerName, replyTo: ReplyAddress): void {
    switch (order.kind) {
      case 'abort':
      case 'commit':
        this.#decide(id, order, as, replyTo)
        break
      case 'resolve':
        this.#resolve(id, order, as, replyTo)
        break
      case 'retry':
        this.#retry(id, replyTo)
        break
    }
  }

  /**
   * Applies an operator's decision. A forced commit is allowed only if a restore has lost the transaction's record,
   * because otherwise it would bypass the vote.
   */
  #decide(id: TransactionId, order: OrderOf<'abort' | 'commit'>, as: OwnerName, replyTo: ReplyAddress): void {
    const { clock, space, observe } = this.#context
    const { kind, by, because } = order
    if (recordOf(space, id) !== undefined) {
      this.#answer(replyTo, 'recorded', id)
      return
    }
    const isWhole = !this.#unaccounted.mayDecide(id, 'committed') || this.#unaccounted.isWhole(id)
    if (kind === 'commit' && !isWhole && order.partly !== true) {
      this.#answer(replyTo, 'partial', id)
      return
    }
    const outcome = kind === 'abort' ? 'aborted' : 'committed'
    if (this.#unaccounted.isRisky(id, outcome, order.confirmed)) {
      this.#replyNothingDone(replyTo, id)
      return
    }
    const actor = { kind: 'operator', by, as } as const
    const code = kind === 'abort' ? reasonCodes.operatorAborted : 'operator-committed'
    const reason = { code, message: because, retryable: false }
    const decided = (applied: Applied): void => {
      if (applied.kind === 'recorded') {
        observe({ kind: 'forced', id, outcome: applied.record.outcome, by, as })
        this.#answer(replyTo, 'recorded', id)
      } else this.#replyNothingDone(replyTo, id)
    }
    const recovering = this.#unaccounted.decide(id, outcome, actor, reason)
    if (recovering !== undefined) recovering.then(decided, unanswered)
    else if (kind === 'commit') this.#replyNothingDone(replyTo, id)
    else if (!this.#commits.force(id, actor, reason, decided)) {
      // No commit is pending, so an abort can be recorded only for a kept id. Any other id may be decided by
      // its participant alone, in a one-phase commit.
      const { epoch, mark } = parseId(id)
      if (mark !== 'kept' || epoch > epochOf(space)) {
        this.#replyNothingDone(replyTo, id)
        return
      }
      // An abort without branches applies to every branch list of the id.
      const abort = { id, outcome: 'aborted', digest: digestOf(id, []), branches: [], reason, actor } as const
      this.#commits.decide({ ...abort, decidedAtMs: Math.round(clock.wallMs()) }).then(decided, unanswered)
    }
  }

  #resolve(
    id: TransactionId,
    { participant, by, because, hazards, isGone }: OrderOf<'resolve'>,
    as: OwnerName,
    replyTo: ReplyAddress,
  ): void {
    const { clock, space, stuck } = this.#context
    const record = recordOf(space, id)
    const resolution: Resolution = { by, as, because, atMs: Math.round(clock.wallMs()) }
    const order = { id, participant, resolution }
    const onApplied = (applied: Applied): void => this.#resolved(order, applied, replyTo)
    const kinds = hazards?.length === 0 ? neverAcknowledged : hazards
    const isDone =
      record !== undefined &&
      (kinds === undefined ? isResolved(record, participant) : wasResolved(record, participant, kinds))
    const isForgotten =
      isGone === true && isDone && formatOf(space) >= retainingFormat && isEndAwaited(record, participant)
    if (
      record !== undefined &&
      (isForgotten || resolvedHazards(record, participant, resolution, kinds) !== undefined)
    ) {
      this.#propose({ kind: 'resolve', ...order, ...this.#resolutionScope(record, participant, kinds, isGone) }).then(
        onApplied,
        unanswered,
      )
    } else if (isRollbackForced(space, id, participant)) this.#answer(replyTo, 'released', id)
    else if (stuck.isQuarantined(id, participant))
      this.#propose({ kind: 'release', ...order }).then(onApplied, unanswered)
    else if (isDone) this.#answer(replyTo, 'recorded', id)
    else this.#replyNothingDone(replyTo, id)
  }

  /**
   * Proposes an operator's command, and marks the epoch as used, because the command's record is retained like the
   * other records of this epoch.
   */
  async #propose(command: Command): Promise<Applied> {
    const applied = await this.#context.propose(command)
    this.#context.isEpochUsed = true
    return applied
  }

  /**
   * Returns the fields that name the hazards which a resolution covers, if the group's format can record them. Hazards
   * that are reported between the proposal and its application then stay open.
   */
  #resolutionScope(
    { hazards }: StoredRecord,
    participant: ParticipantName,
    kinds: readonly HazardKind[] | undefined,
    isGone: true | undefined,
  ): Pick<CommandOf<'resolve'>, 'kinds' | 'isGone'> {
    if (formatOf(this.#context.space) < lateHazardsFormat) return {}
    const open = hazards
      .filter((hazard) => hazard.participant === participant && isOpen(hazard))
      .map(({ kind }) => kind)
    return { kinds: kinds ?? (open.length === 0 ? neverAcknowledged : open), ...(isGone && { isGone }) }
  }

  #resolved(
    { id, participant, resolution: { by, as } }: Omit<CommandOf<'resolve'>, 'kind'>,
    applied: Applied,
    replyTo: ReplyAddress,
  ): void {
    if (applied.kind !== 'recorded' && applied.kind !== 'released') {
      this.#replyNothingDone(replyTo, id)
      return
    }
    this.#context.observe({ kind: 'resolved', id, participant, by, as })
    if (applied.kind === 'recorded') this.#deliveries.hazardsChanged(applied.record)
    this.#answer(replyTo, applied.kind, id)
  }

  #retry(id: TransactionId, replyTo: ReplyAddress): void {
    const { space, stuck, announce, afterLeadershipCheck } = this.#context
    stuck.endPause(id)
    const record = recordOf(space, id)
    if (record?.settled) {
      this.#answer(replyTo, 'nothing', id)
      return
    }
    if (record === undefined) announce()
    else this.#deliveries.resendNow(record)
    afterLeadershipCheck(() => this.#answer(replyTo, 'tried', id))
  }

  #replyNothingDone(replyTo: ReplyAddress, id: TransactionId): void {
    this.#context.afterLeadershipCheck(() => this.#answer(replyTo, 'nothing', id))
  }

  #answer(replyTo: ReplyAddress, done: Operated['done'], id: TransactionId): void {
    const { publisher, space } = this.#context
    publisher.reply(replyTo, { type: 'operated', done, found: lookUp(recordOf(space, id), horizonOf(space), id) })
  }
}

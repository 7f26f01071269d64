import { type Digest, ownerOf, type Reason, type ReplyAddress, type TransactionId } from '@verdict/protocol'
import { FairQuota } from '@verdict/runtime'
import { answerFor, type OnePhaseAnswer } from '../core/branch.ts'
import type { InstanceContext } from './instance-context.ts'

/** A client's request for the outcome of its one-phase commit. */
export interface OnePhaseInquiry {
  readonly id: TransactionId
  readonly digest: Digest
  readonly replyTo: ReplyAddress
}

/** Sends clients the outcome of a one-phase commit. Each reply is based on a durable journal row (rule R9). */
export class OnePhaseOutcomes {
  readonly #context: InstanceContext
  /** Called when an id is aborted here, so that no branch of it runs again. */
  readonly #onAborted: (id: TransactionId) => void
  /** Inquiries that are being answered, by owner. */
  readonly #inProgress: FairQuota

  constructor(context: InstanceContext, onAborted: (id: TransactionId) => void) {
    this.#context = context
    this.#onAborted = onAborted
    this.#inProgress = new FairQuota(context.settings.maxLooks)
  }

  /** Whether no inquiry is being answered. */
  get isIdle(): boolean {
    return this.#inProgress.total === 0
  }

  /** Writes a tombstone and replies `aborted`. If a row already exists, replies with its outcome. Never rejects. */
  abortWithTombstone(inquiry: OnePhaseInquiry, reason: Reason): Promise<void> {
    return this.#reply(inquiry, () => this.#writeTombstone(inquiry, reason))
  }

  /**
   * Replies with the outcome in the row. Without a row the reply is `busy`, because the branch ran on another store and
   * may be committed there. The transaction stays in doubt until the request reaches an instance on that store. Never
   * rejects.
   */
  replyFromJournal(inquiry: OnePhaseInquiry, reason: Reason): Promise<void> {
    const { id, digest } = inquiry
    return this.#reply(inquiry, async () => answerFor(await this.#context.resource.look(id), digest, reason))
  }

  async #reply(inquiry: OnePhaseInquiry, find: () => Promise<OnePhaseAnswer>): Promise<void> {
    const { id, digest, replyTo } = inquiry
    const { dropped, publisher } = this.#context
    const owner = ownerOf(id)
    if (this.#inProgress.isSpent(owner)) {
      dropped('maxLooks')
      publisher.onePhaseAnswer(replyTo, id, digest, { kind: 'busy' })
      return
    }
    this.#inProgress.take(owner)
    const answer = await this.#answer(id, find)
    this.#inProgress.giveBack(owner)
    if (answer.kind === 'aborted') this.#onAborted(id)
    publisher.onePhaseAnswer(replyTo, id, digest, answer)
    this.#context.changed()
  }

  async #writeTombstone({ id, digest }: OnePhaseInquiry, reason: Reason): Promise<OnePhaseAnswer> {
    const { resource, emit } = this.#context
    const written = await resource.tombstone(id, digest)
    // With `expired`, the id can no longer commit, but no row shows whether an earlier attempt did.
    if (written === 'busy' || written === 'expired') return { kind: written }
    if (written === 'exists') return answerFor(await resource.look(id), digest, reason)
    emit({ kind: 'finished', id, outcome: 'aborted' })
    return { kind: 'aborted', reason }
  }

  async #answer(id: TransactionId, find: () => Promise<OnePhaseAnswer>): Promise<OnePhaseAnswer> {
    try {
      return await find()
    } catch (error) {
      this.#context.threw(id, 'settling a one-phase commit', error)
      return { kind: 'busy' }
    }
  }
}

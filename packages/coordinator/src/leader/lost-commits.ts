import { maxIdsPerMessage, type ParticipantName, parseId, type TransactionId } from '@verdict/protocol'
import type { JournalAnswer } from '@verdict/protocol/internal'
import type { Timer } from '@verdict/runtime'
import { BoundedMap } from '@verdict/runtime/internal'
import { recordOf } from '../core/machine/records.ts'
import { horizonOf, isUnaccounted } from '../core/machine/retention.ts'
import type { LeaderContext } from './leader-context.ts'

/** The pause between two queries. They are repeated, because services reconnect to a restarted server one by one. */
const roundMs = 500

/** More than the participants can have prepared. A commit that is dropped is found again while its service runs. */
const maxFound = 10_000

interface Search {
  readonly endsAtMs: number
  isAsked: boolean
  readonly resolve: (isCommitted: boolean) => void
}

/**
 * Asks the journals about the transactions that the only voter of a group resumes (rule R15). If its store is an old
 * copy, one of them may have been committed. In a larger group the other replicas detect an old copy.
 */
export class LostCommits {
  readonly #context: LeaderContext
  /** In the order in which they are asked next. The quotas of `Commits` limit their number. */
  readonly #searches = new Map<TransactionId, Search>()
  /** Whose journal has each commit. It outlasts a search, because that participant may be down during the next one. */
  readonly #found = new BoundedMap<TransactionId, ParticipantName>(maxFound)
  #timer: Timer | undefined

  constructor(context: LeaderContext) {
    this.#context = context
  }

  /**
   * Resolves within about `searchMs` with whether a participant has committed the transaction. Returns undefined if no
   * search is needed. A restored group knows that it lacks records (rule R13).
   */
  search(id: TransactionId, searchMs: number): Promise<boolean> | undefined {
    const { clock, replica, space } = this.#context
    if (replica.membership().voters.length > 1 || isUnaccounted(space, id)) return undefined
    this.#timer ??= clock.after(0, () => this.#ask())
    const endsAtMs = clock.nowMs() + searchMs - roundMs
    return new Promise((resolve) => this.#searches.set(id, { endsAtMs, isAsked: false, resolve }))
  }

  /** Drops the search for a transaction that is no longer pending. */
  forget(id: TransactionId): void {
    this.#searches.delete(id)
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /**
   * A person who commits a branch leaves the same row as the group does. So only an instance that has received the
   * outcome proves that the store is an old copy.
   */
  answered(participant: ParticipantName, { entries = [] }: JournalAnswer): void {
    const { space, observe } = this.#context
    for (const { id, state, wasDecided } of entries) {
      if (!this.#searches.has(id) || state !== 'committed') continue
      // The group may have decided meanwhile, or deleted the record as usual (rule R11).
      if (recordOf(space, id) !== undefined || parseId(id).epoch <= horizonOf(space)) continue
      this.#found.set(id, participant)
      if (!wasDecided) continue
      observe({ kind: 'outdatedStore', id, participant })
      return
    }
  }

  #ask(): void {
    const { clock, announce, observe } = this.#context
    for (const [id, { endsAtMs, isAsked, resolve }] of this.#searches) {
      if (!isAsked || clock.nowMs() < endsAtMs) continue
      this.#searches.delete(id)
      const foundAt = this.#found.get(id)
      if (foundAt !== undefined) observe({ kind: 'unrecordedCommit', id, participant: foundAt })
      resolve(foundAt !== undefined)
    }
    const asked = [...this.#searches].slice(0, maxIdsPerMessage)
    this.#timer = asked.length === 0 ? undefined : clock.after(roundMs, () => this.#ask())
    for (const [id, search] of asked) {
      search.isAsked = true
      this.#searches.delete(id)
      this.#searches.set(id, search)
    }
    if (asked.length > 0) announce({ readJournals: { n: 0, ids: asked.map(([id]) => id), skipsKeys: true } })
  }
}

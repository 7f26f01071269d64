import type { Found, ParticipantName, TransactionId } from '@verdict/protocol'
import { type CommitFound, maxSearchMs } from '@verdict/protocol/internal'
import { FairQuota } from '@verdict/runtime'
import type { LeaderContext } from './leader-context.ts'

/** The maximum number of concurrent searches per owner. Each search makes every instance read its journal. */
const maxSearches = 256

/** Ends a search, with the commit if a participant has reported it. */
type OnSearchEnd = (found: Found | undefined) => void

/**
 * Searches the participants' journals for one-phase commits, of which the group has no record (rule R9). The leader
 * does not know the participants of such a transaction, so it queries all instances. Only a committed row counts as a
 * result, because silence proves nothing.
 */
export class JournalSearches {
  readonly #context: Pick<LeaderContext, 'clock' | 'announce'>
  readonly #running = new Map<TransactionId, Set<OnSearchEnd>>()
  readonly #quota = new FairQuota(maxSearches)

  constructor(context: Pick<LeaderContext, 'clock' | 'announce'>) {
    this.#context = context
  }

  /**
   * Starts a search, which calls `onEnd` once. Returns false, and does nothing, if the owner runs too many searches.
   */
  start(id: TransactionId, owner: string, searchMs: number, onEnd: OnSearchEnd): boolean {
    if (this.#quota.isSpent(owner)) return false
    this.#quota.take(owner)
    const { clock, announce } = this.#context
    const waitMs = Math.min(searchMs, maxSearchMs)
    const searches = this.#running.get(id) ?? new Set()
    const query = (): void => announce({ search: id })
    const end: OnSearchEnd = (found) => {
      for (const timer of timers) timer.cancel()
      searches.delete(end)
      if (searches.size === 0) this.#running.delete(id)
      this.#quota.giveBack(owner)
      onEnd(found)
    }
    // The query is sent twice, because it or its reply may be lost.
    const timers = [clock.after(waitMs / 2, query), clock.after(waitMs, () => end(undefined))]
    this.#running.set(id, searches.add(end))
    query()
    return true
  }

  /** Ends the searches for a commit that a participant has reported. */
  found(participant: ParticipantName, { id, digest, instance }: CommitFound): void {
    const found: Found = {
      kind: 'recorded',
      id,
      outcome: 'committed',
      digest,
      branches: [{ participant, vote: 'prepared', instance }],
      actor: { kind: 'owner' },
      settled: true,
      hazards: [],
      decidedAtMs: Math.round(this.#context.clock.wallMs()),
      onePhase: true,
    }
    for (const end of this.#running.get(id) ?? []) end(found)
  }

  /** Ends all searches without a result. */
  stop(): void {
    for (const searches of this.#running.values()) for (const end of searches) end(undefined)
  }
}

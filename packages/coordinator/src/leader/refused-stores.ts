import type { ParticipantName, RefusedStore } from '@verdict/protocol'
import type { Clock } from '@verdict/runtime'

/** Participants that are remembered. More at a time mean one common mistake, which these show as well. */
const maxRefused = 50

/** How long a refusal is shown. A supervisor starts the instance again within minutes, and it is refused again. */
const shownMs = 10 * 60_000

interface Refusal extends Pick<RefusedStore, 'known' | 'found' | 'leftMark'> {
  readonly sinceMs: number
  readonly lastMs: number
}

/** Instances that the leader has refused lately, because they use another store than the group remembers (rule R9). Operators see them. */
export class RefusedStores {
  readonly #clock: Clock
  readonly #refused = new Map<ParticipantName, Refusal>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  refused(participant: ParticipantName, stores: Pick<RefusedStore, 'known' | 'found' | 'leftMark'>): void {
    const nowMs = this.#clock.nowMs()
    const before = this.#refused.get(participant)
    const isSame = before !== undefined && before.found === stores.found && nowMs - before.lastMs < shownMs
    this.#refused.delete(participant)
    this.#refused.set(participant, { ...stores, sinceMs: isSame ? before.sinceMs : nowMs, lastMs: nowMs })
    const [oldest] = this.#refused.keys()
    if (this.#refused.size > maxRefused && oldest !== undefined) this.#refused.delete(oldest)
  }

  /** An instance with this store was accepted. */
  accepted(participant: ParticipantName, store: string): void {
    if (this.#refused.get(participant)?.found === store) this.#refused.delete(participant)
  }

  list(): readonly RefusedStore[] {
    const nowMs = this.#clock.nowMs()
    return [...this.#refused]
      .filter(([, { lastMs }]) => nowMs - lastMs < shownMs)
      .map(([participant, { known, found, leftMark, sinceMs }]) => {
        return { participant, known, found, ...(leftMark && { leftMark }), ageMs: Math.round(nowMs - sinceMs) }
      })
  }
}

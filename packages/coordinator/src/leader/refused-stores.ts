import type { ParticipantName, RefusedStore } from '@verdict/protocol'
import type { Clock } from '@verdict/runtime'

/**
 * The maximum number of participants that are remembered. If more are refused at once, they share one mistake, which
 * the remembered ones show just as well.
 */
const maxRefused = 50

/** How long a refusal is shown. A supervisor restarts the instance within minutes, which renews the refusal. */
const shownMs = 10 * 60_000

interface Refusal extends Pick<RefusedStore, 'known' | 'found' | 'leftMark'> {
  readonly sinceMs: number
  readonly lastMs: number
}

/**
 * Lists for operators the participants whose instances were recently refused, because they use a different store than
 * the group has recorded (rule R9).
 */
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

  /** Called when an instance with this store was accepted. */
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

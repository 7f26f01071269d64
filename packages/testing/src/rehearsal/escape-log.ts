import { type EscapeWatch, watchEscapes, watchMistakes } from '@verdict/context'
import { timers } from '@verdict/runtime'
import type { ExtraTime } from './extra-time.ts'

/** The default time limit of a test in Jest and Vitest. */
const testTimeoutMs = 5_000

/** The checks stop once they have taken this share of the time that a test has left. */
const maxShareOfTimeLeft = 0.25

/** An empty list must mean that the checks have seen runs commit, abort and overlap. */
const stoppedEarly = 'The checks for escapes stopped early to save time. Set the option timeoutMs to finish them.'

const skippedRounds =
  'The checks for escapes in the later overlapping rounds. Pass timeoutMs: 30_000 to run them there too.'

/** Keeps the checks for escapes on during one rehearsal, and collects their reports. */
export class EscapeLog {
  readonly found: Set<string> = new Set()
  readonly watch: EscapeWatch | undefined
  readonly #stopListening = watchMistakes(({ kind, what }) => kind === 'escape' && this.found.add(what))
  readonly #time: ExtraTime
  readonly #mayStop: boolean

  constructor(time: ExtraTime) {
    this.#time = time
    this.#mayStop = time.isLimited && !process.env['VERDICT_ESCAPES']
    const endMs = timers.nowMs() + testTimeoutMs
    const onCost = (spentMs: number): void => {
      time.spend(spentMs)
      if (time.spentMs <= (endMs - timers.nowMs()) * maxShareOfTimeLeft) return
      this.found.add(stoppedEarly)
      this.watch?.stop()
    }
    this.watch = watchEscapes('warn', this.#mayStop ? onCost : undefined)
  }

  /**
   * Called after the first overlapping round. The later ones repeat its code, so they get only the time that is left.
   */
  beforeRepeats(): void {
    if (!this.#mayStop || this.#time.leftMs >= 0 || this.found.has(stoppedEarly)) return
    this.#time.skip(skippedRounds)
    this.watch?.stop()
  }

  stop(): void {
    this.watch?.stop()
    this.#stopListening()
  }
}

import { type EscapeWatch, watchEscapes, watchMistakes } from '@verdict/context'
import { timers } from '@verdict/runtime'
import { testTimeoutMs } from './late-commits.ts'

/** The checks stop once they have taken this share of the time that a test has left. */
const maxShareOfTimeLeft = 0.25

/** An empty list must mean that the checks have run to the end. */
const stoppedEarly = 'The checks for escapes stopped early to save time. Set the option timeoutMs to finish them.'

/** Keeps the checks for escapes on during one rehearsal, and collects their reports. */
export class EscapeLog {
  readonly found: Set<string> = new Set()
  readonly watch: EscapeWatch | undefined
  readonly #stopListening = watchMistakes(({ kind, what }) => kind === 'escape' && this.found.add(what))

  constructor(hasOwnTimeout: boolean) {
    const endMs = timers.nowMs() + testTimeoutMs
    let totalMs = 0
    const onCost = (spentMs: number): void => {
      totalMs += spentMs
      if (totalMs <= (endMs - timers.nowMs()) * maxShareOfTimeLeft) return
      this.found.add(stoppedEarly)
      this.watch?.stop()
    }
    this.watch = watchEscapes('warn', hasOwnTimeout || process.env['VERDICT_ESCAPES'] ? undefined : onCost)
  }

  stop(): void {
    this.watch?.stop()
    this.#stopListening()
  }
}

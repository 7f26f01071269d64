import { timers } from '@verdict/runtime'

/** A test that was written before the additional checks existed probably has this much time to spare. */
const shareOfOwnTime = 0.25

/** The time for the checks that only warn. Without the option `timeoutMs`, it is a share of the rehearsal's own. */
export class ExtraTime {
  readonly isLimited: boolean
  /** What was left out for lack of time. */
  readonly skipped: string[] = []
  readonly #beganAtMs: number
  #spentMs = 0

  constructor(hasOwnTimeout: boolean, beganAtMs: number) {
    this.#beganAtMs = beganAtMs
    this.isLimited = !hasOwnTimeout
  }

  get spentMs(): number {
    return this.#spentMs
  }

  /** Negative if the checks have taken more than their share. */
  get leftMs(): number {
    const ownMs = timers.nowMs() - this.#beganAtMs - this.#spentMs
    return this.isLimited ? shareOfOwnTime * ownMs - this.#spentMs : Infinity
  }

  spend(ms: number): void {
    this.#spentMs += ms
  }

  skip(what: string): void {
    this.skipped.push(what)
  }
}

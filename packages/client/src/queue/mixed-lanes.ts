import { BoundedMap } from '@verdict/runtime/internal'

/** Beyond this many lanes, the oldest are forgotten. */
const maxLanes = 1_024

/** How long a lane counts as mixed, so that one unusual transaction does not affect it forever. */
const mixedForMs = 600_000

/** Finds the lanes whose transactions begin at different databases or services, such as the lane of a wrapper. */
export class MixedLanes {
  readonly #lanes = new BoundedMap<string, { readonly first: string | undefined; readonly untilMs: number }>(maxLanes)

  /** @param first the participant that a successful transaction has called first, if it made any call */
  noteSuccess(lane: string, first: string | undefined, nowMs: number): void {
    const known = this.#lanes.get(lane)
    if (known === undefined) this.#lanes.set(lane, { first, untilMs: nowMs })
    else if (known.first !== first) this.#lanes.set(lane, { first, untilMs: nowMs + mixedForMs })
  }

  has(lane: string, nowMs: number): boolean {
    return nowMs < (this.#lanes.get(lane)?.untilMs ?? nowMs)
  }
}

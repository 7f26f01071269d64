import type { Interest } from '../../../packages/runtime/src/simulated/network.ts'
import { matches } from '../../../packages/runtime/src/subject-syntax.ts'

/**
 * The subscriptions of one server at one moment. A table never changes, so another server can keep it as its stale
 * view.
 */
export class InterestTable {
  readonly #byFilter: readonly (readonly Interest[])[]

  constructor(interests: Iterable<Interest> = []) {
    this.#byFilter = [...Map.groupBy(interests, ({ filter }) => filter).values()]
  }

  /** @param subject the tokens of a message's subject */
  matching(subject: readonly string[]): Interest[] {
    return this.#byFilter.filter(([first]) => first !== undefined && matches(first.tokens, subject)).flat()
  }
}

/** Identifies the queue group of a subscription. Undefined if it is in none. */
export function queueOf({ queue, filter }: Interest): string | undefined {
  return queue === undefined ? undefined : `${queue} ${filter}`
}

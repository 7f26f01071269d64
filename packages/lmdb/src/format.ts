import { decode, encode } from './codec.ts'
import type { Change, Environment } from './environment.ts'

/**
 * The format on disk. Format 1 had no floors: such a store is read as one with all floors at 0, and is then marked as
 * format 2. A version that reads only format 1 would run deleted branches again, and refuses the store from then on.
 */
export const format = 2

/** The format while a prepared branch has deferred calls. */
export const deferringFormat = 3

/** The metadata record of a store. */
export interface StoreMark {
  readonly format: number
  readonly participant: string
}

export function readMark(environment: Environment): StoreMark | undefined {
  const found = environment.get('meta', 'store')
  return found && (decode(found) as StoreMark)
}

/** Returns the change that sets the format of a store that already belongs to a participant. */
export function formatChange(environment: Environment, to: number): readonly Change[] {
  return [{ space: 'meta', key: 'store', value: encode({ ...readMark(environment), format: to }) }]
}

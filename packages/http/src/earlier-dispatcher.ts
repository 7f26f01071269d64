// Must be loaded before undici. The published package has it as a separate file for that reason.
import type { Dispatcher } from 'undici'

/** Where every undici before version 8 finds the global dispatcher. */
export const legacyKey: symbol = Symbol.for('undici.globalDispatcher.1')

const earlier: Dispatcher | undefined = Reflect.get(globalThis, legacyKey)

/**
 * Puts the dispatcher back that was there when this file was loaded, and returns it. Returns undefined if it has not
 * been replaced.
 */
export function restoreEarlierDispatcher(): Dispatcher | undefined {
  if (earlier === undefined || Reflect.get(globalThis, legacyKey) === earlier) return undefined
  Reflect.set(globalThis, legacyKey, earlier)
  return earlier
}

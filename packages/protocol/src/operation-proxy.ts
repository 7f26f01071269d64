import { reservedOperations } from './model/names.ts'

/** An object on which every name of an operation is a function. `others` are arguments after the first. */
export function callsTo<C>(call: (operation: string, input: unknown, others: readonly unknown[]) => unknown): C {
  const get = (_: object, name: string | symbol): unknown =>
    // Awaiting the object, or logging it, must not call an operation.
    typeof name === 'symbol' || reservedOperations.has(name)
      ? undefined
      : (input?: unknown, ...others: readonly unknown[]) => call(name, input, others)
  return new Proxy({}, { get }) as C
}

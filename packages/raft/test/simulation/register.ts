import type { ObservedOperation, SequentialObject } from '../../../testing/src/linearizability.ts'

/** A client's operation on the register `key`. */
export type Call =
  | { readonly kind: 'read'; readonly key: string }
  | { readonly kind: 'write'; readonly key: string; readonly value: string }
  | { readonly kind: 'append'; readonly key: string; readonly value: string }
  | { readonly kind: 'swap'; readonly key: string; readonly expected: string; readonly value: string }

/**
 * A register that begins empty, with operations to read, write, append, and compare and swap. Each returns the value
 * before it, so that every reply can be checked.
 */
export const register: SequentialObject<Call, string> = {
  initial: '',
  apply: (state, call, found) => (found === undefined || found === state ? stateAfter(state, call) : undefined),
  changesNothing: (call, found) => call.kind === 'read' || (found !== undefined && stateAfter(found, call) === found),
}

export function stateAfter(state: string, call: Call): string {
  switch (call.kind) {
    case 'read':
      return state
    case 'write':
      return call.value
    case 'append':
      return `${state},${call.value}`
    case 'swap':
      return state === call.expected ? call.value : state
  }
}

/**
 * Removes operations without a reply whose value, unlike any other, no client read or expected. The rest is
 * linearizable if the whole is, because all replies are possible without them. Each of them would double the number of
 * orders to try.
 */
export function withoutUnseen(
  operations: readonly ObservedOperation<Call, string>[],
): readonly ObservedOperation<Call, string>[] {
  const seen = new Set(
    operations.flatMap(({ input, output }) => [
      ...(output?.split(',') ?? []),
      ...(input.kind === 'swap' ? input.expected.split(',') : []),
    ]),
  )
  return operations.filter(
    ({ input, output }) => output !== undefined || (input.kind !== 'read' && seen.has(input.value)),
  )
}

/**
 * Copies plain objects, arrays, maps and sets, several times faster than `structuredClone`. An object that occurs twice
 * is copied once. Byte arrays are shared, because no core changes them, but a `Buffer` becomes a `Uint8Array`, as with
 * `structuredClone`.
 */
export function cloneState<State>(state: State): State {
  return cloneValue(state, new Map()) as State
}

function cloneValue(value: unknown, copies: Map<object, unknown>): unknown {
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return Buffer.isBuffer(value) ? new Uint8Array(value) : value
  const copy = copies.get(value) ?? cloneMembers(value, copies)
  copies.set(value, copy)
  return copy
}

function cloneMembers(value: object, copies: Map<object, unknown>): object {
  if (Array.isArray(value)) return value.map((member) => cloneValue(member, copies))
  if (value instanceof Set) return new Set([...value].map((member) => cloneValue(member, copies)))
  if (value instanceof Map) {
    const copy = new Map<unknown, unknown>()
    for (const [key, member] of value) copy.set(cloneValue(key, copies), cloneValue(member, copies))
    return copy
  }
  const copy: Record<string, unknown> = { ...value }
  for (const name in copy) {
    const member = copy[name]
    if (typeof member === 'object') copy[name] = cloneValue(member, copies)
  }
  return copy
}

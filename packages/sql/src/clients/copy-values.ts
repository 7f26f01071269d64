/** Deep enough for a list of rows with a JSON column. It also ends the copy of a value that contains itself. */
const maxDepth = 4

/**
 * Copies the values of a statement, because it may have to wait for its turn while the caller reuses them for the next
 * one. Objects of other classes than `Object`, `Array` and `Date` stay as they are.
 */
export function copyValues<T>(value: T, depth = 0): T {
  if (typeof value !== 'object' || value === null || depth === maxDepth) return value
  const prototype: unknown = Object.getPrototypeOf(value)
  const copy = (one: unknown): unknown => copyValues(one, depth + 1)
  if (prototype === Array.prototype) return (value as readonly unknown[]).map(copy) as T
  if (prototype === Date.prototype) return new Date(Number(value)) as T
  if (prototype !== Object.prototype) return value
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, copy(one)])) as T
}

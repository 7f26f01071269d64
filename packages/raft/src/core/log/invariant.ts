/** An internal invariant was violated. The replica stopped, because it is not safe to continue. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError'
}

/** @throws InvariantError when the condition does not hold. */
export function invariant(condition: boolean, what: string): asserts condition {
  if (!condition) throw brokenInvariant(what)
}

/** Returns the error that `invariant` throws. Use it for frequent checks whose message is expensive to build. */
export function brokenInvariant(what: string): InvariantError {
  return new InvariantError(`Broken invariant of Raft: ${what}`)
}

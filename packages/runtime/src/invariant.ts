/** Verdict has detected a bug in itself. A replica stops if its consensus code throws this error. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError'
}

/**
 * Asserts what must always hold. Outside the consensus code, call it only where the error stops no more than one
 * transaction or job.
 * @throws InvariantError when the condition does not hold.
 */
export function invariant(condition: boolean, what: string): asserts condition {
  if (!condition) throw brokenInvariant(what)
}

/** Returns the error that `invariant` throws. Use it for frequent checks whose message is expensive to build. */
export function brokenInvariant(what: string): InvariantError {
  return new InvariantError(`Broken invariant: ${what}`)
}

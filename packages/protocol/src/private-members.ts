// Checks for private members of the service's packages. docs/internals/private-members.md lists those members.
import { warnOnce } from './warning.ts'

/**
 * Warns once if an object of a library lacks members on which Verdict relies.
 * @param paths such as `a.b` for a nested member, or `a|b` for a member whose name depends on the version
 * @param effect what may go wrong without them
 */
export function expectMembers(library: string, object: unknown, paths: readonly string[], effect: string): void {
  const missing = paths.filter((path) => !path.split('|').some((one) => has(object, one.split('.'))))
  if (missing.length > 0) warnOfChange(library, missing.join(', '), effect)
}

/** The same for a member that does not exist yet at startup. The source of one of the object's classes must name it. */
export function expectInClass(library: string, object: object | null, name: string, effect: string): void {
  if (object === null) warnOfChange(library, name, effect)
  else if (!new RegExp(`\\b${name}\\b`).test(String(object.constructor)))
    expectInClass(library, Object.getPrototypeOf(object), name, effect)
}

/** Warns once that a private part of a library is not as Verdict expects. */
export function warnOfChange(library: string, part: string, effect: string): void {
  warnOnce(
    `This version of ${library} has changed internals that Verdict relies on (${part}), so ${effect}. Install a tested version of ${library}.`,
    { code: 'VERDICT_LIBRARY_CHANGED' },
  )
}

function has(object: unknown, [name, ...inner]: readonly string[]): boolean {
  return name === undefined || (name in Object(object) && has(Reflect.get(Object(object), name), inner))
}

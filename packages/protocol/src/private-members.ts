// Checks for private members of the service's packages. See docs/internals/private-members.md.
import { warnOnce } from './warning.ts'

/** An effect of a change that can be wrong data, and the class of the error by which the change is refused. */
export interface UnsafeEffect {
  readonly result: string
  readonly Refusal: new (message: string) => Error
}

/** What may go wrong if a private part of a library is not as Verdict expects. */
type Effect = string | UnsafeEffect

/**
 * Reports if an object of a library lacks members on which Verdict relies.
 * @param paths such as `a.b` for a nested member, or `a|b` for a member whose name depends on the version
 */
export function expectMembers(library: string, object: unknown, paths: readonly string[], effect: Effect): void {
  const missing = paths.filter((path) => !path.split('|').some((one) => has(object, one.split('.'))))
  if (missing.length > 0) reportChange(library, missing.join(', '), effect)
}

/** The same for a member that does not exist yet at startup. The source of one of the object's classes must name it. */
export function expectInClass(library: string, object: object | null, name: string, effect: Effect): void {
  if (object === null) reportChange(library, name, effect)
  else if (!new RegExp(`\\b${name}\\b`).test(String(object.constructor)))
    expectInClass(library, Object.getPrototypeOf(object), name, effect)
}

/** Warns once that a private part of a library is not as Verdict expects, or throws the error of an `UnsafeEffect`. */
export function reportChange(library: string, part: string, effect: Effect): void {
  const describe = (result: string): string =>
    `This version of ${library} has changed internals that Verdict relies on (${part}), so ${result}. Install a tested version of ${library}.`
  if (typeof effect !== 'string') throw new effect.Refusal(describe(effect.result))
  warnOnce(describe(effect), { code: 'VERDICT_LIBRARY_CHANGED' })
}

function has(object: unknown, [name, ...inner]: readonly string[]): boolean {
  return name === undefined || (name in Object(object) && has(Reflect.get(Object(object), name), inner))
}

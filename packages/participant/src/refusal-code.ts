import { maxLabelLength } from '@verdict/protocol'
import { warnOnce } from '@verdict/protocol/internal'

/**
 * Class names that a build tool has probably changed. Minifiers leave up to three characters. Bundlers resolve a
 * conflict of names with a prefix or a suffix: `_SoldOut` and `SoldOut2` (esbuild), `SoldOut$1` (Rollup),
 * `errors_SoldOut` (webpack).
 */
const changedName = /^.{0,3}$|[_$]|[a-z]\d$/

/** The code of an error whose class has no name at all. */
const anonymousCode = 'Error'

/**
 * Returns the error's `code`, else its `name`, else the name of its class. Warns if a build tool seems to have changed
 * the result.
 */
export function refusalCode(participant: string, error: Error & { readonly code?: unknown }): string {
  const { code, name } = error
  if (typeof code === 'string' && code !== '') return code.slice(0, maxLabelLength)
  const className = error.constructor.name
  // Many classes, such as the exceptions of NestJS, copy their own name into `name`.
  if (name !== 'Error' && name !== className) return name.slice(0, maxLabelLength)
  warnIfChanged(participant, className)
  return (className || anonymousCode).slice(0, maxLabelLength)
}

/**
 * Warns at the definition, before a caller gets a wrong code. A class whose source mentions `code` or `name` may set
 * either of them, so the check of such a class is left to `refusalCode`.
 */
export function checkRefusalClass(participant: string, errorClass: abstract new (...args: never) => Error): void {
  if (errorClass.prototype.name !== 'Error') return // its errors inherit a name, for example from RangeError
  for (let type: unknown = errorClass; typeof type === 'function'; type = Object.getPrototypeOf(type)) {
    const source = Function.prototype.toString.call(type).replace('[native code]', '')
    if (/\b(code|name)\b/.test(source)) return
  }
  warnIfChanged(participant, errorClass.name)
}

function warnIfChanged(participant: string, className: string): void {
  if (!changedName.test(className)) return
  warnOnce(
    `The participant ${participant} refuses with the code "${className || anonymousCode}", which is taken from the name of an error class. ` +
      'A minifier or bundler seems to have changed that name, so callers may get a different code after each build. ' +
      "Name the code in the definition, as in refusals: { 'sold-out': SoldOut }, or give the error a code property.",
    { code: 'VERDICT_MINIFIED_REFUSAL' },
  )
}

// The rule for the parameters of a database's address, for every driver: each one is honoured, or known to be harmless,
// or reported by name.
import { ResourceUnfitError } from '@verdict/participant'
import { warnOnce } from '@verdict/protocol/internal'

/** What becomes of a parameter on the connections that Verdict opens. */
type ParameterFate =
  /** It has the effect that it has in the user's library. */
  | 'honoured'
  /** It has no effect on what a connection does, like the size of a pool. */
  | 'harmless'
  /** It asks for TLS. Verdict honours it, but the user's own pool ignores it. */
  | 'ignored-by-pool'
  /** It has no effect, and the connection is not weaker for that. */
  | 'ignored'
  /** It asks for TLS or authentication that Verdict cannot provide. */
  | 'refused'

/** A parameter of an address. It has no value here, because a value may be a secret. */
export interface AddressParameter {
  readonly name: string
  readonly fate: ParameterFate
  /** What the user can do, as a sentence. It must not contain the value. */
  readonly remedy?: string
}

/**
 * The fate of a parameter that a driver's table does not have. One whose name is about TLS or authentication, such as a
 * misspelled `sslmode`, is refused, unless its value only gives up protection, as in `encrypt=false` and
 * `trustServerCertificate=true`.
 */
export function fateOfUnknown(name: string, value = ''): 'ignored' | 'refused' {
  const isNegated = /trust|insecure|skip|disable|invalid|allow|^no/i.test(name)
  if ((isNegated ? /^(true|1|yes|on)$/i : /^(false|0|no|off|disabled?)$/i).test(value)) return 'ignored'
  const words = name.replaceAll(/(?<=[a-z])(?=[A-Z][a-z])/g, ' ') // accessLevel is not about SSL
  return /ssl|tls|cert|encrypt|auth(?!or)/i.test(words) ? 'refused' : 'ignored'
}

/**
 * Applies the rule, and returns the warnings: at most one for ignored parameters, and one for those that only the
 * user's pool ignores.
 * @param subject the address, as the start of a sentence, such as "The PostgreSQL URL"
 * @throws ResourceUnfitError if a parameter is refused
 */
export function diagnoseParameters(subject: string, parameters: readonly AddressParameter[]): readonly string[] {
  const describe = (fate: ParameterFate, problem: string): readonly string[] => {
    const found = parameters.filter((parameter) => parameter.fate === fate)
    if (found.length === 0) return []
    const names = [...new Set(found.map(({ name }) => printable(name)))]
    const remedies = new Set(found.flatMap(({ remedy }) => remedy ?? []))
    const list = `${names.length === 1 ? 'the parameter' : 'the parameters'} ${names.join(', ')}`
    return [[`${subject} has ${list}, ${problem}.`, ...remedies].join(' ')]
  }
  const [refusal] = describe(
    'refused',
    'which Verdict cannot honour. Verdict does not connect, because the connection could be less secure than you asked for',
  )
  if (refusal !== undefined) throw new ResourceUnfitError(refusal)
  return [
    ...describe('ignored-by-pool', "which Verdict's connections honour, but your own pool ignores"),
    ...describe('ignored', "which Verdict's connections ignore"),
  ]
}

/**
 * Applies the rule, and emits each warning once in this process.
 * @throws as `diagnoseParameters`
 */
export function checkParameters(subject: string, parameters: readonly AddressParameter[]): void {
  for (const warning of diagnoseParameters(subject, parameters))
    warnOnce(warning, { code: 'VERDICT_ADDRESS_PARAMETER' })
}

/** In a malformed URL, a value or a part of the password can stand where a name should be. */
function printable(name: string): string {
  return /^[a-z_][\w.-]{0,63}$/i.test(name) ? name : '(unreadable name)'
}

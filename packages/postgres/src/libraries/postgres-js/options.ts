import type { Login } from '../../connection/login.ts'
import { isAlike } from '../client-options.ts'

/** The options that a client of postgres.js exposes as `sql.options`. */
export interface ParsedOptions {
  readonly transform?: object
  readonly types?: object
  readonly infer?: boolean
  /** The parameters that it sends to the server when it connects. */
  readonly connection?: Readonly<Record<string, unknown>>
}

/** The options that change the values that a query sends or returns. */
const valueOptions = ['transform', 'types', 'infer'] as const

/** Parameters that change no result. A transaction has its own time limits. */
const harmlessParameter = /^(application_name|fallback_application_name|client_min_messages|log_.*|.*_timeout)$/i

/** The options with which postgres.js connects where `pg` would. */
export function addressOptions({ host, port, user, password, database, ssl }: Login): object {
  return { host: [host], port, user, password: password ?? undefined, database, ssl }
}

/** The options of `own` that the client of a branch does not set at all. */
export function unsetOptions(own: ParsedOptions, ofBranch: ParsedOptions): ParsedOptions {
  const unset = valueOptions.filter((name) => isUnset(ofBranch[name]) && !isUnset(own[name]))
  return Object.fromEntries(unset.map((name) => [name, own[name]]))
}

function isUnset(value: unknown): boolean {
  return typeof value === 'object' && value !== null
    ? Object.values(value).every(isUnset)
    : value === undefined || value === false
}

/** The names of the options in which two clients differ. */
export function differingOptions(own: ParsedOptions, ofBranch: ParsedOptions): readonly string[] {
  return valueOptions.filter((name) => !isAlike(own[name], ofBranch[name]))
}

/**
 * The names of the connection parameters of `own` that the connection of a branch is not known to have.
 * @param reported the settings that the server has reported on that connection
 * @param options the parameter `options` of that connection
 */
export function missingParameters(
  { connection = {} }: ParsedOptions,
  reported: ReadonlyMap<string, string>,
  options: string | undefined,
): readonly string[] {
  const settings = [...reported].map(([name, value]) => `${name}=${String(value)}`.toLowerCase())
  const flags = options?.match(/(\\.|\S)+/g)?.map((flag) => flag.replace(/^(-c|--)/, '').replace(/\\(.)/g, '$1')) ?? []
  const isPresent = (name: string, value: unknown): boolean =>
    name === 'options'
      ? value === options || options?.startsWith(`${String(value)} -c `) === true
      : flags.includes(`${name}=${String(value)}`) || settings.includes(`${name}=${String(value)}`.toLowerCase())
  return Object.entries(connection)
    .filter(([name, value]) => value !== undefined && !harmlessParameter.test(name) && !isPresent(name, value))
    .map(([name]) => name)
}

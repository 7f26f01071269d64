import { ResourceUnfitError } from '@verdict/participant'
import { kindOf } from '@verdict/protocol'
import { whyUnread } from '@verdict/runtime/internal'
import { connectionMessage, isBrokenUrl, isUrl, trimPart, urlEncoding } from '@verdict/sql'
import type pg from 'pg'
import type { UrlParameters } from './url-parameters.ts'

/**
 * The address of a database and the login, with the same option names as in `pg.Pool`. `connectionString` overrides
 * separate options.
 */
export interface Address {
  /**
   * The direct address of the server, such as `postgres://user:password@host:port/database`. To connect through a
   * pooler such as PgBouncer, also set `proxy`.
   * @default libpq's environment variables (`PGHOST`, …)
   */
  readonly connectionString?: string | undefined
  /**
   * The host, unless `connectionString` contains one.
   * @default `PGHOST`
   */
  readonly host?: string | undefined
  /**
   * The port, unless `connectionString` contains one.
   * @default `PGPORT`
   */
  readonly port?: number | undefined
  /**
   * The role to log in as, unless `connectionString` contains one.
   * @default `PGUSER`
   */
  readonly user?: string | undefined
  /**
   * The password, without any escaping, or a function that returns the password for each new connection.
   * @default `PGPASSWORD`
   */
  readonly password?: pg.ClientConfig['password']
  /**
   * The database, unless `connectionString` contains one.
   * @default `PGDATABASE`
   */
  readonly database?: string | undefined
  /**
   * Enables TLS: `true`, or the same TLS options as in `pg`.
   * @default libpq's environment variables
   */
  readonly ssl?: pg.ClientConfig['ssl']
}

/** The alternative to an address. */
export interface PoolOption {
  /**
   * Your `pg.Pool`, as an alternative to an address. Verdict opens separate connections for branches, configured like
   * those of the pool: docs/guides/queries.md#connections-and-pool-hooks.
   * @default the address options are used
   */
  readonly pool?: Pick<pg.Pool, 'options'> | undefined
}

/** Whether this is a pool of `pg`. The service may have another copy of `pg`. */
export function isPool(value: unknown): value is Pick<pg.Pool, 'options'> {
  const { connect, options }: { readonly connect?: unknown; readonly options?: unknown } = Object(value)
  return typeof connect === 'function' && typeof options === 'object' && options !== null
}

/** Creates clients: the service's own pool, or just options with an address. */
export interface ClientSource {
  readonly options: pg.PoolConfig
  /**
   * Options that the service computes for each new connection, such as a password that expires. They replace `options`.
   */
  currentOptions?(): Promise<pg.PoolConfig>
  /** Sets up a new connection, for a library that has no pool of `pg`. */
  setUp?(client: pg.Client): Promise<void>
  /** Set if the service has no pool, and so has only given an address. */
  readonly isAddress?: true
  readonly Client?: new (options: object) => pg.Client
  rawListeners?(event: string): readonly unknown[]
  emit?(event: string, ...original: readonly unknown[]): unknown
}

const notedParameters = new WeakMap<ClientSource, UrlParameters>()

/**
 * Records the parameters of a URL that a library has taken apart, because the library may not pass them on to `pg`.
 * @param members the parameters, and possibly other options of the library
 */
export function noteParameters(source: ClientSource, members: object | undefined): ClientSource {
  const texts = Object.entries(members ?? {}).filter(([, value]) => typeof value === 'string' && value !== '')
  notedParameters.set(source, new Map(texts.filter(([name]) => !['connectionString', 'database'].includes(name))))
  return source
}

/** The parameters that `noteParameters` has recorded. */
export function parametersNotedFor(source: ClientSource): UrlParameters | undefined {
  return notedParameters.get(source)
}

export interface DatabaseTarget {
  /** The options that name the database: those given, or those of the pool. */
  readonly original: Address
  readonly address: Address
  /** Connections are created from this. */
  readonly source: ClientSource
  /** Options that replace those of the source, if they name another server. */
  readonly overrides: object
}

/** @param pool what creates the connections of the service, if it has something like that */
export function targetOf(options: Address, pool: ClientSource | undefined): DatabaseTarget {
  const address = addressOf(options)
  const isNamed = isAddressed(options)
  if (!pool) return { original: options, address, source: { options: address, isAddress: true }, overrides: {} }
  if (!isNamed) return { original: pool.options, address: addressOf(pool.options), source: pool, overrides: {} }
  return { original: options, address, source: pool, overrides: { ...address, stream: undefined } }
}

/** Copies options of `pg`, and replaces some. Hidden ones, such as a pool's password, are copied, too. */
export function withOptions(options: object, others: object): pg.PoolConfig {
  const all = { ...Object.getOwnPropertyDescriptors(options), ...Object.getOwnPropertyDescriptors(others) }
  return Object.defineProperties({}, all)
}

/**
 * The address without its surrounding options, and without the white space of a file or variable. The password is
 * unchanged.
 */
function addressOf(options: Address): Address {
  const { connectionString, host, port, user, password, database, ssl } = options
  return {
    connectionString: trimPart(connectionString),
    host: trimPart(host),
    port,
    user: trimPart(user),
    password,
    database: trimPart(database),
    ssl,
  }
}

/** Whether options have any part of an address. */
export function isAddressed(options: Address): boolean {
  return Object.values(addressOf(options)).some((part) => part !== undefined)
}

/**
 * Checks an address before the first connection. Returns what is wrong with it, or undefined.
 * @param original the original options. One that is present but undefined was meant to name a database.
 */
export function faultInAddress(original: Address, address: Address): string | undefined {
  const { connectionString, host, user, database, password } = address
  const isNamed = [connectionString, host, user, database].some((part) => part !== undefined) || hasVariables()
  const named = (['connectionString', 'host', 'database', 'user'] as const).find((name) => name in original)
  if (!isNamed && named !== undefined)
    return `No database is named: ${named} is ${original[named] === undefined ? 'undefined' : 'empty'}, and none of PGHOST, PGDATABASE and PGUSER is set. Is ${named === 'connectionString' ? 'DATABASE_URL' : 'its variable'} set for this process?`
  if (password !== undefined && !['string', 'function'].includes(typeof password))
    return `password is ${kindOf(password)}: expected a string, or a function that returns one.`
  if (isUrl(host)) return 'host is a URL: expected only the host name. Pass a URL as connectionString.'
  return unreadable(connectionString)
}

/** A URL with a list of hosts, as libpq accepts it. A comma before an `@` belongs to the password. */
const severalHosts = /^[a-z]+:\/\/(?:[^/?#]*@)?[^/?#@]*,[^/?#@]*(?:[/?][^@]*)?$/i

/** Checks a connection string. Returns what is wrong with it, or undefined. */
function unreadable(connectionString: string | undefined): string | undefined {
  if (
    connectionString !== undefined &&
    connectionString !== '' &&
    !/^([a-z][\w+.-]*:\/\/|socket:|\/|[^=:]*\?)/i.test(connectionString)
  )
    return 'connectionString is not a URL: expected postgres://user:password@host:port/database.'
  if (severalHosts.test(connectionString ?? ''))
    return 'connectionString names several hosts, but the driver pg connects to one host only. Use one address that follows the primary, such as a DNS name or a TCP proxy.'
  return isBrokenUrl(connectionString ?? '')
    ? `connectionString cannot be read. If its password contains a character that is special in URLs, ${urlEncoding}.`
    : undefined
}

/** Whether libpq's variables name a database, so that no connection string is needed. */
function hasVariables(): boolean {
  return ['PGHOST', 'PGDATABASE', 'PGUSER'].some((name) => process.env[name] !== undefined)
}

/** How an error names the missing part, for a URL and for separate options. */
interface Wording {
  readonly server: string
  readonly role: string
  readonly database: string
  readonly password: string
  readonly noPassword: string
  readonly encrypt: string
  readonly plain: string
  readonly certificate: string
}

const ofUrl: Wording = {
  server: 'connectionString names it',
  role: 'let connectionString name another',
  database: 'let connectionString name another',
  password: `Check the password; if it contains a character that is special in URLs, ${urlEncoding}.`,
  noPassword: 'connectionString has none',
  encrypt: 'add ?sslmode=require to connectionString',
  plain: 'Leave sslmode out of connectionString, or set sslmode=disable if only your pool uses TLS.',
  certificate: 'Add sslrootcert=FILE to connectionString, with the CA certificate of the server.',
}

const ofOptions: Wording = {
  server: 'host and port name it',
  role: 'set user to another role',
  database: 'set database to another one',
  password: 'Check user and password.',
  noPassword: 'password is not given',
  encrypt: 'add ssl: true',
  plain: 'Leave ssl out, or set ssl: false if only your pool uses TLS.',
  certificate: 'Pass the CA certificate of the server in the option ssl, as in { ca }.',
}

/** Advice for connection errors, by code, and by text if the code is not enough. */
const remedies: readonly (readonly [code: string, detail: RegExp, remedy: (wording: Wording) => string])[] = [
  ['28P01', /./, ({ password }) => password],
  [
    '28000',
    /pg_hba/,
    ({ encrypt }) =>
      `Allow the connection in the server's pg_hba.conf. If the server accepts only encrypted connections, ${encrypt}.`,
  ],
  ['28000', /./, ({ role }) => `Create the role with LOGIN, or ${role}.`],
  ['3D000', /./, ({ database }) => `Create the database, or ${database}.`],
  ['53300', /./, () => 'Raise max_connections, or the limit of the role or the database, or run fewer instances.'],
  ['57P03', /./, () => 'Try again in a moment.'],
]

const tried = new WeakMap<Error, string>()

/** Records the host and port that an error of a connection is about. */
export function noteTried(error: unknown, { host, port }: { readonly host: string; readonly port: number }): void {
  if (error instanceof Error) tried.set(error, `${host}:${port}`)
}

/** The error for an unreachable database, with advice about its address. */
export function unreached(error: unknown, address: Address): ResourceUnfitError {
  if (error instanceof ResourceUnfitError) return error
  const { connectionString, host, user, password, database } = address
  const cause = withoutSecrets(error, address)
  const detail = connectionMessage(cause)
  const code = codeOf(error)
  const isApart = connectionString === undefined && [host, user, password, database].some((part) => part !== undefined)
  const endpoint = error instanceof Error ? tried.get(error) : undefined
  const message = `PostgreSQL${endpoint === undefined ? '' : ` at ${endpoint}`} could not be reached: ${detail}.`
  return new ResourceUnfitError(`${message} ${remedyFor(code, detail, isApart ? ofOptions : ofUrl)}`, { cause })
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && 'code' in error ? error.code : undefined
}

/** Replaces an error that may contain a secret part of the address. Others are returned unchanged. */
function withoutSecrets(error: unknown, address: Address): unknown {
  const detail = redactedMessage(error, address)
  return detail === undefined ? error : Object.assign(new Error(detail), { code: codeOf(error) })
}

function redactedMessage(error: unknown, address: Address): string | undefined {
  if (!(error instanceof Error)) return undefined
  // `sslkey` and similar options name files, or contain a file's content by mistake.
  if ('path' in error && typeof error.path === 'string')
    return `a file that connectionString names (sslcert, sslkey, sslrootcert) cannot be read (${whyUnread(error, error.path)})`
  if ('input' in error) return 'its address is not a URL'
  // If the server refuses a role without a password, the role's name may be the password.
  const isNamed = /^28/.test(String(codeOf(error))) && !hasPassword(address)
  return isNamed ? error.message.replace(/".*"/s, '"…"') : undefined
}

function hasPassword({ connectionString = '', password }: Address): boolean {
  const isInUrl = /^[^/]*\/\/[^/?#]*:[^/?#]+@|[?&]password=./s.test(connectionString)
  return isInUrl || (password ?? process.env['PGPASSWORD'] ?? '') !== ''
}

function remedyFor(code: unknown, detail: string, wording: Wording): string {
  if (detail.includes('password must be a')) return `The server asks for a password, and ${wording.noPassword}.`
  if (detail.includes('the password function')) return 'Check the service from which it gets the password.'
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') return "Use a host name that the server's certificate lists."
  if (code === 'CERT_HAS_EXPIRED') return "Renew the server's certificate."
  if (/^(ENOENT|EACCES|EISDIR): .*\b(open|read)\b/.test(detail))
    return 'Correct the path of that file, or its permissions.'
  if (/certificate/.test(detail)) return wording.certificate
  if (detail.includes('does not support SSL')) return wording.plain
  const [, , remedy] = remedies.find(([remedyCode, pattern]) => remedyCode === code && pattern.test(detail)) ?? []
  return remedy?.(wording) ?? `Check that the server is running and that ${wording.server}.`
}

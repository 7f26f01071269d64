// What each parameter of a PostgreSQL URL means. `pg` reads only some of those that libpq, Prisma and postgres.js
// define, and ignores the rest silently.
import { type AddressParameter, fateOfUnknown } from '@verdict/sql'

/** The parameters of an address, by name. */
export type UrlParameters = ReadonlyMap<string, string>

/** The parameters of a URL that have a value. Of a repeated one, the last counts. */
export function parametersOf(url: string | undefined): UrlParameters {
  const [, query = ''] = /\?([^#]*)/.exec(url ?? '') ?? []
  return new Map([...new Map(new URLSearchParams(query))].filter(([, value]) => value !== ''))
}

/** Removes parameters from a URL, and leaves the rest of its text as it is. */
export function withoutParameters(url: string | undefined, isRemoved: (name: string) => boolean): string | undefined {
  const isKept = (pair: string): boolean => ![...new URLSearchParams(pair).keys()].some(isRemoved)
  return url?.replace(/\?([^#]*)/, (_, query: string) => `?${query.split('&').filter(isKept).join('&')}`)
}

/** The parameters from which `pg` makes its option `ssl`. */
export const tlsNames: readonly string[] = ['ssl', 'sslmode', 'sslrootcert', 'sslcert', 'sslkey']

/** The parameters with which `pg` changes the settings of a session. */
export const sessionNames: readonly string[] = [
  'options',
  'statement_timeout',
  'lock_timeout',
  'idle_in_transaction_session_timeout',
]

/** The options of postgres.js for its pool and its sockets. */
export const postgresJsPoolNames: readonly string[] = [
  'max',
  'min',
  'idle_timeout',
  'connect_timeout',
  'queue_timeout',
  'query_timeout',
  'cancel_timeout',
  'max_lifetime',
  'max_pipeline',
  'keep_alive',
  'backoff',
  'scheduler',
  'prepare',
  'debug',
  'publications',
  'slot',
]

const readByPg: ReadonlySet<string> = new Set([
  ...sessionNames,
  ...['host', 'port', 'user', 'password', 'db', 'encoding', 'client_encoding', 'binary', 'replication'],
  ...['application_name', 'fallback_application_name', 'uselibpqcompat'],
])

/** Sizes and timeouts of pools, for which Verdict has its own, and the labels of providers. */
const harmless: ReadonlySet<string> = new Set([
  ...postgresJsPoolNames,
  ...['keepalives', 'keepalives_idle', 'keepalives_interval', 'keepalives_count', 'tcp_user_timeout'],
  ...['load_balance_hosts', 'sslcompression'],
  ...['connection_limit', 'pool_timeout', 'socket_timeout', 'statement_cache_size', 'pgbouncer'],
  ...['max_connection_lifetime', 'max_idle_connection_lifetime'],
  ...['supa', 'pool_mode'],
])

/** The values that ask for what Verdict does anyway, and the fate of the others. */
const byValue = new Map<string, readonly [harmless: RegExp, otherwise: Omit<AddressParameter, 'name'>]>([
  ['target_session_attrs', [/^(any|read-write|primary)$/, { fate: 'ignored' }]],
  ['charset', [/^utf-?8(mb[34])?$/i, { fate: 'ignored' }]],
  ['sslsni', [/^1$/, { fate: 'ignored' }]],
  ['sslcertmode', [/^(allow|disable)$/, { fate: 'refused' }]],
  ['sslfactory', [/^org\.postgresql\.ssl\./, { fate: 'refused' }]],
  ['gssencmode', [/^(disable|prefer)$/, { fate: 'refused', remedy: 'Use sslmode=verify-full instead of gssencmode.' }]],
  ['requirepeer', [/^$/, { fate: 'refused' }]],
  [
    'schema',
    [
      /^public$/,
      {
        fate: 'ignored',
        remedy: 'pg ignores schema too. Pass it to your library, as in new PrismaPg(pool, { schema }).',
      },
    ],
  ],
])

/** The fate of a parameter that asks neither for TLS nor for a kind of login. */
export function fateOfOther(name: string, value: string): AddressParameter {
  if (readByPg.has(name)) return { name, fate: 'honoured' }
  const [harmlessValue, otherwise] = byValue.get(name) ?? []
  if (harmless.has(name) || harmlessValue?.test(value)) return { name, fate: 'harmless' }
  if (otherwise !== undefined) return { name, ...otherwise }
  const remedy = isServerSetting(name)
    ? 'Write a setting of the server as in ?options=-c%20search_path%3Dshop.'
    : 'Correct the name, or remove the parameter.'
  return { name, fate: isServerSetting(name) ? 'ignored' : fateOfUnknown(name, value), remedy }
}

const serverSettings: ReadonlySet<string> = new Set([
  ...['search_path', 'role', 'row_security', 'default_tablespace', 'default_text_search_config'],
  ...['timezone', 'datestyle', 'intervalstyle', 'extra_float_digits', 'bytea_output', 'client_min_messages'],
  ...['lc_messages', 'lc_monetary', 'lc_numeric', 'lc_time'],
  ...['default_transaction_isolation', 'default_transaction_read_only', 'default_transaction_deferrable'],
  ...['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout', 'idle_session_timeout'],
  ...['synchronous_commit', 'work_mem', 'jit', 'plan_cache_mode', 'random_page_cost'],
])

/**
 * Whether every supported server accepts a setting of this name. A server refuses the whole connection for a name that
 * it does not know.
 */
export function isServerSetting(name: string): boolean {
  return serverSettings.has(name.toLowerCase()) || /^[a-z_]\w*(\.[a-z_]\w*)+$/i.test(name)
}

// Turns an address into options of `pg` that are not weaker than what the address asks for. It imports no driver,
// because the command line uses it too.
import { ResourceUnfitError } from '@verdict/participant'
import { type AddressParameter, checkParameters, mayDropInheritedTls } from '@verdict/sql'
import type pg from 'pg'
import { withOptions } from './address.ts'
import { enforceLoginRules, type LoginRules, loginRulesOf } from './login-rules.ts'
import {
  demandOf,
  isWeaker,
  optionsOf,
  raisedTo,
  readTlsOptions,
  type Ssl,
  tlsOfOption,
  tlsOptionNames,
} from './tls.ts'
import {
  fateOfOther,
  parametersOf,
  sessionNames,
  tlsNames,
  type UrlParameters,
  withoutParameters,
} from './url-parameters.ts'

/** The class `Client` of `pg`. */
export type ClientClass = new (options?: pg.ClientConfig) => pg.Client

/** How to open a connection. */
export interface ConnectionPlan {
  readonly options: pg.PoolConfig
  readonly rules: LoginRules
  readonly parameters: readonly AddressParameter[]
  /** The plan for a server that offers no TLS, if such a server is acceptable. */
  readonly withoutTls?: ConnectionPlan & { readonly host: string }
}

/** Where options come from. */
export interface Origin {
  /** Whether a pool of the service connects with the same options. */
  readonly isOfPool?: boolean
  /** The parameters of a URL that a library has taken apart before `pg` sees it. */
  readonly parameters?: UrlParameters | undefined
}

/**
 * Plans a connection. What `pg` understands keeps its meaning, and the other requests for TLS are added.
 * @throws an error if a file cannot be read, or the URL is in quotes
 */
export function planConnection(Client: ClientClass, given: pg.PoolConfig, origin: Origin = {}): ConnectionPlan {
  if (/^(\s*['"]| )/.test(given.connectionString ?? '')) throw new ResourceUnfitError(quotedUrl)
  const ofUrl = parametersOf(given.connectionString)
  const parameters = new Map([...(origin.parameters ?? []), ...ofUrl])
  const rules = loginRulesOf(parameters)
  if (parameters.size === 0) return { options: given, rules, parameters: [] }
  const ofPg = resolve(Client, readable(given, ofUrl)).ssl
  const isDisabled = !ofPg && /^(disable|false|0)$/.test(parameters.get('sslmode') ?? parameters.get('ssl') ?? '')
  const demands = new Map([...parameters].map(([name, value]) => [name, demandOf(name, value)]))
  if (isDisabled) for (const [name, tls] of demands) demands.set(name, tls && 'none')
  const added = isDisabled ? {} : readTlsOptions(parameters, optionsOf(ofPg))
  const isAdded = (name: string): boolean => (tlsOptionNames.get(name) ?? '') in added
  const isRaised = [...demands.values()].some((tls) => tls && isWeaker(tlsOfOption(ofPg), tls))
  const hasFile = (['ca', 'cert', 'pfx', 'crl'] as const).some((option) => option in added)
  let ssl: Ssl = ofPg || hasFile ? { ...optionsOf(ofPg), ...added } : false
  if (!ssl && isRaised) ssl = { ...added, rejectUnauthorized: false }
  for (const tls of demands.values()) ssl = raisedTo(tls ?? 'none', ssl)

  const fateOf = (name: string, value: string): AddressParameter => {
    const beyondPg = (remedy: string): AddressParameter =>
      origin.isOfPool ? { name, fate: 'ignored-by-pool', remedy } : { name, fate: 'honoured' }
    const demand = demands.get(name)
    if (name === 'channel_binding' && !/^(disable|prefer|require)$/.test(value)) return { name, fate: 'refused' }
    if (name === 'channel_binding' && value === 'require' && !Reflect.get(given, 'enableChannelBinding'))
      return beyondPg('Give the pool the option enableChannelBinding: true.')
    if (name === 'require_auth') return beyondPg('pg has no such option, so restrict the methods in pg_hba.conf.')
    if (name === 'sslaccept' && demandOf(name, value) === 'none' && isWeaker('encrypted', tlsOfOption(ssl)))
      return { name, fate: 'ignored', remedy: 'pg accepts any certificate with sslmode=no-verify.' }
    if (!ssl && !isDisabled && /^(prefer|preferred|accept_invalid_certs)$/i.test(value) && /^ssl/i.test(name))
      return { name, fate: 'ignored', remedy: 'The connection has no TLS. Write sslmode=verify-full to enable it.' }
    if ((ssl && isAdded(name)) || isWeaker(tlsOfOption(ofPg), demand ?? 'none'))
      return beyondPg('Give the pool the same protection with its option ssl.')
    if (demand !== undefined || tlsOptionNames.has(name)) return { name, fate: 'honoured' }
    const isDropped = sessionNames.includes(name) && !ofUrl.has(name) && !(name in given)
    return isDropped ? { name, fate: 'ignored' } : fateOfOther(name, value)
  }

  // Options that need no change stay as they are, so that the service's own copy of `pg` reads them.
  const isChanged = isRaised || Object.keys(added).length > 0 || readable(given, ofUrl) !== given
  const secured = isChanged ? withSsl(given, ssl) : given
  const options = rules.needsChannelBinding ? withOptions(secured, { enableChannelBinding: true }) : secured
  return { options, rules, parameters: [...parameters].map(([name, value]) => fateOf(name, value)) }
}

const quotedUrl =
  "The connectionString of your pool begins with a quotation mark or a space, so pg cannot read it. Remove the quotes from the variable's value: docker run --env-file, for example, keeps them."

/** Replaces the values on which `pg` would fail: `sslrootcert=system` is not a file, and `ssl` is not a mode. */
function readable(options: pg.PoolConfig, ofUrl: UrlParameters): pg.PoolConfig {
  const mode = ofUrl.get('ssl') ?? 'true'
  const isUnreadable = (name: string): boolean =>
    (name === 'sslrootcert' && ofUrl.get(name) === 'system') || (name === 'ssl' && !/^(true|1|0|no-verify)$/.test(mode))
  if (![...ofUrl.keys()].some(isUnreadable)) return options
  return withOptions(options, { connectionString: withoutParameters(options.connectionString, isUnreadable) })
}

/** Sets the option `ssl`, which the parameters of a URL would override. */
export function withSsl(options: pg.PoolConfig, ssl: Ssl): pg.PoolConfig {
  const sslnegotiation = parametersOf(options.connectionString).get('sslnegotiation')
  const isRemoved = (name: string): boolean => tlsNames.includes(name) || name === 'sslnegotiation'
  const connectionString = withoutParameters(options.connectionString, isRemoved)
  return withOptions(options, { connectionString, ssl, ...(sslnegotiation && { sslnegotiation }) })
}

/** What `pg` makes of options, the URL and the environment. It opens no connection. */
function resolve(Client: ClientClass, options: pg.PoolConfig): { readonly host: string; readonly ssl: Ssl } {
  return new Client(withOptions(options, { stream: undefined }))
}

/**
 * Plans a connection to the direct address of a service whose pool has another address. It has the pool's TLS, unless
 * the direct address has its own, or is a Unix socket.
 * @param direct the options of the pool, with those of the direct address in their place
 */
export function planDirectConnection(
  Client: ClientClass,
  direct: pg.PoolConfig,
  pool: pg.PoolConfig,
  origin: Origin,
): ConnectionPlan {
  const own = parametersOf(direct.connectionString)
  const lost = sessionNames
    .filter((name) => parametersOf(pool.connectionString).has(name) && !own.has(name))
    .map((name): AddressParameter => ({ name, fate: 'ignored', remedy: `Add ${name} to the direct address too.` }))
  const hasOwnTls = direct.ssl !== undefined || own.has('ssl') || own.has('sslmode')
  if (hasOwnTls || resolve(Client, readable(direct, own)).host.startsWith('/')) {
    const plan = planConnection(Client, direct)
    return { ...plan, parameters: [...plan.parameters, ...lost] }
  }
  const ofPool = planConnection(Client, pool, origin)
  const { ssl } = resolve(Client, ofPool.options)
  const { needsChannelBinding, methods } = ofPool.rules
  const inherited = new Map([
    ...(needsChannelBinding ? [['channel_binding', 'require'] as const] : []),
    ...(methods === undefined ? [] : [['require_auth', methods] as const]),
  ])
  // A file that the direct address names replaces only that file, and makes `pg` verify the server.
  const least = tlsNames.some((name) => own.has(name)) ? 'verified' : 'none'
  const secured = ssl ? withSsl(direct, raisedTo(least, { ...optionsOf(ssl), ...readTlsOptions(own, {}) })) : direct
  const plan = planConnection(Client, secured, { parameters: new Map([...inherited, ...own]) })
  const reported = ofPool.parameters.filter(({ fate }) => fate !== 'ignored')
  const parameters = [...plan.parameters, ...reported, ...lost]
  const plain = planConnection(Client, direct, { parameters: new Map(methods ? [['require_auth', methods]] : []) })
  const { host, ssl: ownSsl } = resolve(Client, plain.options)
  // Channel binding proves who the server is, even if its certificate is not verified.
  const isVerified = needsChannelBinding || isWeaker('encrypted', tlsOfOption(ssl))
  if (ownSsl || !mayDropInheritedTls(host, isVerified)) return { ...plan, parameters }
  return { ...plan, parameters, withoutTls: { ...plain, parameters, host } }
}

/**
 * Warns about the parameters that a plan does not honour.
 * @throws ResourceUnfitError if one of them is about TLS or authentication
 */
export function checked(plan: ConnectionPlan): ConnectionPlan {
  checkParameters('The PostgreSQL address', plan.parameters)
  return plan
}

/**
 * A class of clients that honour the parameters of their URL, for a client or a pool that is Verdict's own. Its
 * constructor throws as `checked`.
 */
export function honouringClient(Client: ClientClass): ClientClass {
  return class extends Client {
    constructor(given: pg.ClientConfig = {}) {
      const { options, rules } = checked(planConnection(Client, given))
      super(options)
      enforceLoginRules(this, rules)
    }
  }
}

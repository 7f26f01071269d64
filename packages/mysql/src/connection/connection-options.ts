// Turns an address and the options of a pool into the options of one connection, and decides what becomes of each
// parameter. It does not load the driver.
import { isDeepStrictEqual } from 'node:util'
import { type AddressParameter, checkParameters, fateOfUnknown } from '@verdict/sql'
import type { ConnectionOptions } from 'mysql2'
import { type Address, addressOf, isAddressed } from './address.ts'
import { tlsOptions } from './tls-options.ts'
import { isTlsParameter, jsonOrText, plainName, type UrlParameters } from './tls-parameters.ts'
import { exceedsOption, resolveTls, type TlsSettings } from './tls-settings.ts'

/** How the service's pool connects. */
export interface PoolSettings {
  readonly options: ConnectionOptions
  /** The parameters of its URL that it ignores. */
  readonly ignored: UrlParameters
  /** The environment variable in which that URL was found. */
  readonly variable?: string
}

/** The options of `mysql2` 3.27, apart from `ssl` and the parts of the address. */
const driverOptions: ReadonlySet<string> = new Set(
  `allowPublicKeyRetrieval authPlugins authSwitchHandler bigNumberStrings charset charsetNumber compress connectAttributes connectTimeout connectionLimit
  dateStrings debug decimalNumbers disableEval enableCleartextPlugin enableKeepAlive flags gracefulEnd idleTimeout infileStreamFactory insecureAuth isServer
  jsonStrings keepAliveInitialDelay localAddress maxAllowedPacket maxIdle maxPreparedStatements multipleStatements namedPlaceholders nestTables
  noBackslashEscapes password1 password2 password3 passwordSha1 pipelining pool Promise queryFormat queueLimit resetOnRelease rowsAsArray serverPublicKey
  socketPath stream stringifyObjects supportBigNumbers timezone trace typeCast uri waitForConnections`.split(/\s+/),
)

/** Some versions of `mysql2` take these from the parameters of a URL too. */
const addressParts: ReadonlySet<string> = new Set(['host', 'port', 'user', 'password', 'database'])

/** Whether `mysql2` has an option of this name. */
export function isDriverOption(name: string): boolean {
  return name === 'ssl' || addressParts.has(name) || driverOptions.has(name)
}

/**
 * Parameters that are safe to ignore: the pool settings of other drivers, and the initial login method, which the
 * server corrects.
 */
const harmless: ReadonlySet<string> = new Set([
  'authplugin',
  'autoreconnect',
  'connectionlimit',
  'connecttimeout',
  'defaultauth',
  'defaultauthenticationplugin',
  'pooltimeout',
  'reconnect',
])

/** Decides how to treat a URL parameter that is neither an option of `mysql2` nor a known TLS parameter. */
function unknownParameter(name: string, value: string): AddressParameter {
  if (harmless.has(plainName(name))) return { name, fate: 'harmless' }
  const pinsKey = /^server(rsa)?pub(lic)?key/.test(plainName(name))
  return { name, fate: pinsKey ? 'refused' : fateOfUnknown(name, value) }
}

/**
 * The options for a connection to an address, or else to the server of the pool. Warns once of the parameters that are
 * ignored.
 * @throws ResourceUnfitError if a parameter for TLS or authentication cannot be honoured
 */
export function connectionOptions(address: Address, pool?: PoolSettings): ConnectionOptions {
  const { ssl: _, ...ofPool } = pool?.options ?? {}
  const inherited = pool && tlsOfPool(pool)
  if (!isAddressed(address))
    return { ...ofPool, ...(inherited && tlsOptions(inherited, ofPool.host ?? '', ofPool.stream)) }

  const { ssl, uri, ...parts } = addressOf(address)
  const url = uri === undefined ? undefined : new URL(uri)
  const parameters = [...(url?.searchParams ?? [])]
  const { tls, refused } = resolveTls(ssl, parameters, inherited)
  const others = parameters.filter(([name]) => !isTlsParameter(name))
  checkParameters('The MySQL URL', [...refused, ...others.map(([name, value]) => ownParameter(name, value, ofPool))])
  for (const [name] of parameters) if (name === 'ssl' || !isDriverOption(name)) url?.searchParams.delete(name)
  const host = parts.host ?? url?.hostname.replace(/^\[(.*)\]$/, '$1') ?? ''
  // The pool's socket would lead to the pool's own server.
  const whole: object = { ...parts, uri: url?.href, socketPath: undefined, stream: undefined }
  const isInherited = ssl === undefined && others.length === parameters.length
  return { ...ofPool, ...whole, ...tlsOptions(tls, host, undefined, isInherited) }
}

function ownParameter(name: string, value: string, ofPool: ConnectionOptions): AddressParameter {
  if (!isDriverOption(name)) return unknownParameter(name, value)
  if (addressParts.has(name))
    return { name, fate: 'ignored', remedy: 'Write the address as mysql://user:password@host:port/database.' }
  if (name === 'flags') return { name, fate: 'ignored', remedy: 'Set flags on a pool, and pass the pool to mysql().' }
  const isOfAddress = name === 'socketPath' || name === 'connectTimeout'
  const set: unknown = !isOfAddress && Reflect.get(ofPool, name)
  if (!set || isDeepStrictEqual(set, jsonOrText(value.replace(/^ /, '+')))) return { name, fate: 'honoured' }
  return { name, fate: 'ignored', remedy: "The pool's own setting applies." }
}

const encryptPool = `Give the pool the option ssl, such as { verifyIdentity: true }, so that its own queries are protected too: docs/operate/security.md#tls-to-the-database.`

function tlsOfPool({ options, ignored, variable }: PoolSettings): TlsSettings {
  const { tls, refused } = resolveTls(options.ssl || undefined, ignored)
  const fateOf = ([name, value]: UrlParameters[number]): AddressParameter => {
    if (!isTlsParameter(name)) return isDriverOption(name) ? { name, fate: 'ignored' } : unknownParameter(name, value)
    return exceedsOption(tls) ? { name, fate: 'ignored-by-pool', remedy: encryptPool } : { name, fate: 'harmless' }
  }
  const subject = `The MySQL URL of the pool${variable === undefined ? '' : ` (${variable})`}`
  checkParameters(subject, [...refused, ...ignored.map(fateOf)])
  return tls
}

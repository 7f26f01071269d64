// What the TLS parameters of other MySQL clients mean. Providers print URLs for those clients, and `mysql2` knows only
// `ssl`, as JSON or as a profile's name.
import type { SslOptions } from 'mysql2'

/** The levels of protection, from the weakest to the strongest. `preferred` is TLS if the server offers it. */
export const tlsLevels = ['none', 'preferred', 'encrypted', 'verified-ca', 'verified'] as const

export type TlsLevel = (typeof tlsLevels)[number]

/** What one parameter asks for. */
export interface TlsRequest {
  readonly level?: TlsLevel
  /**
   * The least level at which the parameter has an effect. A parameter that turns TLS or the check of the certificate
   * off takes precedence.
   */
  readonly implies?: TlsLevel
  /** Whether it turns the check of the certificate off. */
  readonly acceptsAny?: boolean
  /** A file whose content becomes an option of `ssl`. */
  readonly file?: { readonly option: 'ca' | 'cert' | 'key' | 'pfx'; readonly path: string }
  readonly options?: SslOptions
  /** The whole option `ssl` of `mysql2`. */
  readonly ssl?: SslOptions | string
}

/** The names of a URL's parameters, without case and punctuation, and their values. */
type Others = ReadonlyMap<string, string>

/** Returns undefined for a value that it does not know. */
type Reader = (value: string, others: Others) => TlsRequest | undefined

/** A name or a keyword without case and punctuation, so that `ssl-mode`, `ssl_mode` and `sslMode` are equal. */
export function plainName(name: string): string {
  return name.toLowerCase().replaceAll(/[^a-z\d]/g, '')
}

const unverified: TlsRequest = { level: 'encrypted', acceptsAny: true }

const modes: ReadonlyMap<string, TlsRequest> = new Map<string, TlsRequest>([
  ...['disabled', 'disable', 'none'].map((word) => [word, { level: 'none' }] as const),
  ...['preferred', 'prefer', 'allow'].map((word) => [word, { level: 'preferred' }] as const),
  ...['required', 'require'].map((word) => [word, { level: 'encrypted' }] as const),
  ...['trust', 'noverify', 'skipverify', 'acceptinvalidcerts'].map((word) => [word, unverified] as const),
  ['verifyca', { level: 'verified-ca' }],
  ...['verifyidentity', 'verifyfull', 'strict'].map((word) => [word, { level: 'verified' }] as const),
])

const readMode: Reader = (value) => modes.get(plainName(value))

function booleanOf(value: string | undefined): boolean | undefined {
  if (/^(true|1|yes|on)$/i.test(value ?? '')) return true
  return /^(false|0|no|off)$/i.test(value ?? '') ? false : undefined
}

function flag(ifTrue: TlsRequest, ifFalse: TlsRequest): Reader {
  return (value) => {
    const isSet = booleanOf(value)
    if (isSet === undefined) return undefined
    return isSet ? ifTrue : ifFalse
  }
}

/**
 * `true` checks the certificate and the host name, as in the drivers of Go and MariaDB, unless the URL has a mode too.
 */
const readSwitch: Reader = (value, others) => {
  const enabled: TlsRequest = { level: 'encrypted', ...(!others.has('sslmode') && { implies: 'verified' }) }
  return flag(enabled, { level: 'none' })(value, others) ?? readMode(value, others)
}

const readSsl: Reader = (value, others) => {
  const ssl = jsonOrText(value)
  if (ssl === null) return {}
  if (typeof ssl === 'object' || ssl === 'Amazon RDS') return { ssl } // the only profile of mysql2
  return readSwitch(value, others)
}

/** The value of a parameter as `mysql2` reads it. */
export function jsonOrText(value: string): unknown {
  try {
    return JSON.parse(value)
  } catch {
    return value
  }
}

const readCa: Reader = (path) =>
  path === 'system' ? { implies: 'verified' } : { implies: 'verified-ca', file: { option: 'ca', path } }

function clientFile(option: 'cert' | 'key' | 'pfx'): Reader {
  return (path) => ({ implies: 'encrypted', file: { option, path } })
}

const readVersions: Reader = (value) => {
  const versions = value.split(',').map((version) => version.trim())
  if (!versions.every((version) => /^TLSv1(\.[1-3])?$/.test(version))) return undefined
  const usable = versions.filter((version) => version >= 'TLSv1.2').sort() // Node refuses the older ones
  const minVersion = usable[0]
  const maxVersion = usable.at(-1)
  return minVersion && maxVersion ? { implies: 'preferred', options: { minVersion, maxVersion } } : undefined
}

const readers: readonly (readonly [names: readonly string[], read: Reader])[] = [
  [['sslmode', 'sslaccept'], readMode],
  [['ssl'], readSsl],
  [['tls'], readSwitch],
  [
    ['usessl'],
    (value, others) => {
      const level = booleanOf(others.get('requiressl')) === false ? 'preferred' : 'encrypted'
      return flag({ level }, { level: 'none' })(value, others)
    },
  ],
  [['requiressl'], flag({ level: 'encrypted' }, {})],
  [['ssldisabled'], flag({ level: 'none' }, {})],
  [['verifyservercertificate', 'rejectunauthorized'], flag({ implies: 'verified-ca' }, { acceptsAny: true })],
  [['trustservercertificate'], flag({ acceptsAny: true }, { implies: 'verified-ca' })],
  [['sslverifycert', 'sslrejectunauthorized'], flag({ level: 'verified-ca' }, unverified)],
  [['sslverifyidentity', 'sslcheckhostname', 'sslverifyservercert'], flag({ level: 'verified' }, {})],
  [['sslca', 'sslrootcert', 'serversslcert'], readCa],
  // Without a key it is the certificate of the server, as in Prisma.
  [['sslcert'], (path, others) => (others.has('sslkey') ? clientFile('cert') : readCa)(path, others)],
  [['sslkey'], clientFile('key')],
  [['sslidentity'], clientFile('pfx')],
  [['sslpassword'], (passphrase) => ({ options: { passphrase } })],
  [['sslcipher'], (ciphers) => ({ implies: 'preferred', options: { ciphers } })],
  [['tlsversion', 'tlsversions', 'enabledtlsprotocols'], readVersions],
]

/** Whether Verdict knows this parameter as one for TLS. */
export function isTlsParameter(name: string): boolean {
  return readerOf(name) !== undefined
}

function readerOf(name: string): Reader | undefined {
  return readers.find(([names]) => names.includes(plainName(name)))?.[1]
}

/** The parameters of a URL, in order. */
export type UrlParameters = readonly (readonly [name: string, value: string])[]

/** Translates the parameters for TLS. The request of one with an unknown value is undefined. */
export function readTlsParameters(all: UrlParameters): readonly (readonly [name: string, TlsRequest | undefined])[] {
  const given = all.filter(([name, value]) => isTlsParameter(name) && value !== '')
  const others = new Map(given.map(([name, value]) => [plainName(name), value]))
  return given.map(([name, value]) => [name, readerOf(name)?.(value, others)])
}

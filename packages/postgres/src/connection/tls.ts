import { readFileSync } from 'node:fs'
import type { ConnectionOptions, TLSSocket } from 'node:tls'
import type { StoreCondition } from '@verdict/protocol'
import type pg from 'pg'
import type { UrlParameters } from './url-parameters.ts'

/** How a connection is protected. */
export type Tls = NonNullable<StoreCondition['tls']>

/** The option `ssl` of `pg`. */
export type Ssl = pg.ClientConfig['ssl']

const strength: readonly Tls[] = ['none', 'encrypted', 'verified-ca', 'verified']

export function isWeaker(one: Tls, other: Tls): boolean {
  return strength.indexOf(one) < strength.indexOf(other)
}

/**
 * The protection that an option `ssl` gives. A custom check of the host name may check nothing, so it does not count.
 */
export function tlsOfOption(ssl: Ssl): Tls {
  if (!ssl) return 'none'
  const { rejectUnauthorized, checkServerIdentity } = optionsOf(ssl)
  if (rejectUnauthorized === false) return 'encrypted'
  return checkServerIdentity === undefined ? 'verified' : 'verified-ca'
}

/** The protection of a connected client. A service's own stream may be encrypted without the option `ssl`. */
export function tlsOfClient({ connection, ssl }: Pick<pg.Client, 'connection' | 'ssl'>): Tls {
  const { encrypted, authorized } = connection.stream as Partial<TLSSocket>
  if (!encrypted) return 'none'
  return authorized ? tlsOfOption(ssl || true) : 'encrypted'
}

/** A copy of the option as an object. `pg` hides the private key, so that it is not printed. */
export function optionsOf(ssl: Ssl): ConnectionOptions {
  if (typeof ssl !== 'object' || ssl === null) return {}
  return { ...ssl, ...(ssl.key !== undefined && { key: ssl.key }) }
}

/** The modes of libpq and `pg`, and those of MySQL, which people also write into a PostgreSQL URL. */
const modes: readonly (readonly [RegExp, Tls])[] = [
  [/^(disabled?|allow|prefer|preferred|false|0)$/i, 'none'],
  [/^(required?|no-verify|true|1)$/i, 'encrypted'],
  [/^verify[-_]ca$/i, 'verified-ca'],
]

/** The least protection that a parameter asks for. Undefined if the parameter is not about that. */
export function demandOf(name: string, value: string): Tls | undefined {
  if (/^(ssl|tls|ssl[-_]?mode|requiressl|usessl)$/i.test(name))
    return modes.find(([pattern]) => pattern.test(value))?.[1] ?? 'verified'
  if (name === 'sslaccept') return value === 'accept_invalid_certs' ? 'none' : 'verified'
  if (name === 'sslnegotiation') return value === 'direct' ? 'encrypted' : 'none'
  if (name === 'channel_binding') return value === 'require' ? 'encrypted' : 'none'
  if (name === 'sslrootcert') return value === 'system' ? 'verified' : 'none'
  return undefined
}

/** Raises an option `ssl` to a protection. */
export function raisedTo(tls: Tls, ssl: Ssl): Ssl {
  if (!isWeaker(tlsOfOption(ssl), tls)) return ssl
  const { checkServerIdentity: check, ...options } = optionsOf(ssl)
  if (tls === 'encrypted' && options.ca === undefined) return { ...options, rejectUnauthorized: false }
  // A custom check stays, unless it does not even look at its arguments.
  const custom = check?.length === 0 ? undefined : check
  const checkServerIdentity = custom ?? (tls === 'verified' ? undefined : acceptAnyHost)
  return { ...options, rejectUnauthorized: true, ...(checkServerIdentity && { checkServerIdentity }) }
}

export function acceptAnyHost(): undefined {
  return undefined
}

/** The parameters that stand for an option of Node's TLS. */
export const tlsOptionNames: ReadonlyMap<string, keyof ConnectionOptions> = new Map([
  ['sslrootcert', 'ca'],
  ['sslcert', 'cert'],
  ['sslkey', 'key'],
  ['sslcrl', 'crl'],
  ['sslidentity', 'pfx'],
  ['sslpassword', 'passphrase'],
  ['ssl_min_protocol_version', 'minVersion'],
  ['ssl_max_protocol_version', 'maxVersion'],
])

/** Reads the options of Node's TLS that parameters name, apart from those that `present` has. */
export function readTlsOptions(parameters: UrlParameters, present: ConnectionOptions): ConnectionOptions {
  const entries = [...tlsOptionNames].flatMap(([name, option]): [string, string | Buffer][] => {
    const value = parameters.get(name)
    if (value === undefined || present[option] !== undefined || (option === 'ca' && value === 'system')) return []
    return [[option, ['passphrase', 'minVersion', 'maxVersion'].includes(option) ? value : readFileSync(value)]]
  })
  return Object.fromEntries(entries)
}

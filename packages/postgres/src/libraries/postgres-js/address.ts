// postgres.js reads a URL differently from `pg`, which opens Verdict's connections: its modes of TLS are those of
// libpq, and other parameters are settings of the server.
import { checkServerIdentity, TLSSocket } from 'node:tls'
import { warnOnce } from '@verdict/protocol/internal'
import type pg from 'pg'
import { withOptions } from '../../connection/address.ts'
import { withSsl } from '../../connection/connection-plan.ts'
import { acceptAnyHost, optionsOf, readTlsOptions, type Ssl } from '../../connection/tls.ts'
import {
  isServerSetting,
  parametersOf,
  postgresJsPoolNames,
  type UrlParameters,
  withoutParameters,
} from '../../connection/url-parameters.ts'

/** The parameters of a URL, and the variables that postgres.js reads in their place. */
export function postgresJsParameters(url: string | undefined): UrlParameters {
  const { PGCHANNELBINDING, PGREQUIREAUTH } = process.env
  const variables = Object.entries({ channel_binding: PGCHANNELBINDING, require_auth: PGREQUIREAUTH })
  const parameters = new Map(variables.flatMap(([name, value]) => (value ? [[name, value] as const] : [])))
  return new Map([...parameters, ...parametersOf(url)].filter(([name]) => !isServerSetting(name)))
}

/** The options with which `pg` connects as postgres.js would with this address. */
export function asPostgresJs(address: pg.PoolConfig): pg.PoolConfig {
  const parameters = parametersOf(address.connectionString)
  const flags = [...parameters]
    .filter(([name]) => isServerSetting(name))
    .map(([name, value]) => `-c ${name}=${value.replace(/[\\\s]/g, '\\$&')}`)
  const secured = withSsl(address, sslOf(parameters, address.ssl))
  if (flags.length === 0) return secured
  const own = parameters.get('options') ?? process.env['PGOPTIONS']
  return withOptions(secured, {
    connectionString: withoutParameters(
      secured.connectionString,
      (name) => name === 'options' || isServerSetting(name),
    ),
    options: [...(own ? [own] : []), ...flags].join(' '),
  })
}

function modeOf(parameters: UrlParameters, option: Ssl): string | undefined {
  const ofUrl = parameters.get('sslmode') ?? parameters.get('ssl')
  const hasFiles = ['sslrootcert', 'sslcert', 'sslkey'].some((name) => parameters.has(name))
  const ofVariables = option === undefined ? process.env['PGSSLMODE'] || process.env['PGSSL'] : undefined
  return ofUrl ?? (option ? 'true' : ofVariables || (hasFiles ? 'require' : undefined))
}

/** `prefer` and `allow` are read as `require`, because `pg` cannot fall back to an unencrypted connection. */
function sslOf(parameters: UrlParameters, option: Ssl): Ssl {
  const mode = modeOf(parameters, option)
  if (mode === undefined) return option
  if (/^(disable|false|0)$/.test(mode)) return false
  const files = readTlsOptions(parameters, {})
  if (option || !/^(require|prefer|allow|no-verify|verify-ca)$/.test(mode)) return { ...files, ...optionsOf(option) }
  if (files.ca !== undefined && mode !== 'no-verify') return { ...files, checkServerIdentity: acceptAnyHost }
  return { ...files, rejectUnauthorized: mode === 'verify-ca' }
}

/** Warns if a client has accepted a certificate that does not verify, unless its address explicitly allows that. */
export function warnIfUnverified({ connection: { stream }, host }: pg.Client, address: pg.PoolConfig): void {
  const mode = modeOf(parametersOf(address.connectionString), address.ssl) ?? ''
  if (address.ssl || !/^(require|prefer|allow)$/.test(mode) || !(stream instanceof TLSSocket)) return
  if (stream.authorized && checkServerIdentity(host, stream.getPeerCertificate()) === undefined) return
  const why = stream.authorized ? 'it is for another host' : String(stream.authorizationError)
  warnOnce(
    `The certificate of PostgreSQL at ${host} does not verify (${why}). Verdict connects anyway, as postgres.js does with sslmode=${mode}, so another server could pose as your database. Write sslmode=verify-full, and add sslrootcert=FILE for a private CA.`,
    { code: 'VERDICT_ADDRESS_PARAMETER' },
  )
}

/** The options of postgres.js itself that a URL sets, for the ordinary client of `follow`. */
export function clientOptionsOf(url: string | undefined): object {
  const names = [...postgresJsPoolNames, 'channel_binding', 'require_auth', 'sslnegotiation']
  const own = [...parametersOf(url)].filter(([name]) => names.includes(name))
  return Object.fromEntries(own.map(([name, value]) => [name, value === 'false' ? false : value]))
}

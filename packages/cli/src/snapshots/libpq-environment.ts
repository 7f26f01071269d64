import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import tls from 'node:tls'
import { CommandError } from '@verdict/admin'
import { parametersOf, tlsOfClient } from '@verdict/postgres/internal'
import type { Client } from 'pg'
import type { Tls } from '../findings/tls.ts'

/** The variable of libpq for each parameter that is passed on as it is. */
const variables: Readonly<Record<string, string>> = {
  options: 'PGOPTIONS',
  sslcert: 'PGSSLCERT',
  sslkey: 'PGSSLKEY',
  sslcrl: 'PGSSLCRL',
  sslnegotiation: 'PGSSLNEGOTIATION',
  ssl_min_protocol_version: 'PGSSLMINPROTOCOLVERSION',
  ssl_max_protocol_version: 'PGSSLMAXPROTOCOLVERSION',
  channel_binding: 'PGCHANNELBINDING',
  require_auth: 'PGREQUIREAUTH',
}

/** The same name can mean less to libpq than to `pg`: `require` does not verify the certificate. */
const modes: Readonly<Record<Exclude<Tls, 'none'>, string>> = {
  encrypted: 'require',
  'verified-ca': 'verify-ca',
  verified: 'verify-full',
}

/**
 * The variables with which libpq connects like a connected client, and with the same protection. Every user of the
 * machine could read an address in the arguments of `pg_dump`.
 * @param cleanup removes the file with the trusted certificates
 */
export async function libpqEnvironment(
  client: Client,
  url: string,
  cleanup: AsyncDisposableStack,
): Promise<NodeJS.ProcessEnv> {
  const { host, port, user, password, database } = client
  const { PGSERVICE: _service, PGHOSTADDR: _address, ...env } = process.env // these would override the address
  const parameters = parametersOf(url)
  for (const [name, variable] of Object.entries(variables))
    if (parameters.has(name)) env[variable] = parameters.get(name)
  const protection = tlsOfClient(client)
  if (protection !== 'none') env['PGSSLMODE'] = modes[protection]
  else if (parameters.has('sslmode') || parameters.has('ssl')) env['PGSSLMODE'] = 'disable'
  if (protection === 'verified' || protection === 'verified-ca') {
    const file = parameters.get('sslrootcert') ?? 'system'
    env['PGSSLROOTCERT'] = file === 'system' ? await writeTrustedCertificates(cleanup) : file
  }
  return { ...env, PGHOST: host, PGPORT: String(port), PGUSER: user, PGPASSWORD: password ?? '', PGDATABASE: database }
}

/** Writes the certificates that Node trusts to a file, because libpq trusts none by default. */
async function writeTrustedCertificates(cleanup: AsyncDisposableStack): Promise<string> {
  const folder = cleanup.use(await mkdtempDisposable(join(tmpdir(), 'verdict-certificates-')))
  const file = join(folder.path, 'trusted.pem')
  await writeFile(file, tls.getCACertificates().join('\n'))
  return file
}

/**
 * @throws CommandError if the URL has a parameter for TLS or authentication that this version of `pg_dump` cannot
 *   receive
 */
export function checkLibpqParameters(url: string, variable: string, version: number): void {
  const lacking = ['sslidentity', 'sslpassword', ...(version < 16 ? ['require_auth'] : [])]
  const name = lacking.find((one) => parametersOf(url).has(one))
  if (name === undefined) return
  const remedy =
    name === 'require_auth'
      ? 'Install pg_dump 16 or later.'
      : 'Use sslcert, and sslkey with a key that has no password.'
  throw new CommandError(
    'failure',
    `${variable} has the parameter ${name}, which cannot be passed to pg_dump. ${remedy}`,
  )
}

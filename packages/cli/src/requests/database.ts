import { CommandError } from '@verdict/admin'
import type { Resource } from '@verdict/participant'
import { examineServer, faultInAddress, honouringClient, tlsOfClient, unreached } from '@verdict/postgres/internal'
import { messageOf } from '@verdict/protocol/internal'
import { envText } from '@verdict/runtime'
import type { Client } from 'pg'
import type { ExaminedDatabase } from '../findings/check.ts'

/** A server that takes longer is a finding. */
const timeoutMs = 5_000

/** Whether a URL names a MySQL or MariaDB database. */
export function isMysqlUrl(url: string): boolean {
  return /^(mysql2?|mariadb):\/\//i.test(url)
}

/** The options of a command that connects to the database of a service. */
export interface DatabaseOptions {
  /** A URL, or the name of a variable that contains one. */
  readonly database: string
  readonly durability?: 'trust-storage' | 'weak'
  readonly proxy?: 'session'
}

/**
 * Creates the resource, not yet started, for the database of a service.
 * @throws CommandError if the options name no database
 */
export async function resourceOf(
  { database, durability, proxy }: DatabaseOptions,
  ofPostgres: { readonly preparedTransactions?: false } = {},
): Promise<Resource<object>> {
  const url = envText(process.env[database] ?? database)
  const common = { capacity: 1, ...(durability && { durability }) }
  if (isMysqlUrl(url)) return (await import('@verdict/mysql')).mysql({ ...common, uri: url })
  if (!/^postgres(ql)?:\/\//i.test(url))
    throw new CommandError('usage', '--database needs a postgres:// or mysql:// URL, or a variable that contains one.')
  const { postgres } = await import('@verdict/postgres')
  return postgres({ ...common, ...ofPostgres, connectionString: url, ...(proxy && { proxy }) })
}

/**
 * Creates a client, not yet connected, for the PostgreSQL database whose address is in a variable.
 * @throws CommandError if the variable has no address, or one that cannot be honoured, or the driver is not installed
 */
export async function databaseClient(
  variable: string,
  application: string,
  database?: string,
): Promise<{ readonly client: Client; readonly address: { readonly connectionString: string } }> {
  const address = { connectionString: envText(process.env[variable] ?? '') }
  const fault = address.connectionString === '' ? 'It is not set.' : faultInAddress(address, address)
  if (fault !== undefined)
    throw new CommandError('usage', `The variable ${variable} does not contain a database URL: ${fault}`)
  if (database !== undefined)
    address.connectionString = address.connectionString.replace(/^(.*?\/\/[^/?]*)[^?]*/, `$1/${database}`)
  const { default: pg } = await import('pg').catch((cause: unknown) => {
    const [why] = messageOf(cause).split('\n')
    throw new CommandError(
      'failure',
      `The option --database needs the package pg: npm install pg, with --global if Verdict is installed globally (${why})`,
      { cause },
    )
  })
  try {
    const client = new (honouringClient(pg.Client))({
      ...address,
      application_name: application,
      connectionTimeoutMillis: timeoutMs,
      query_timeout: timeoutMs,
    })
    client.on('error', () => {}) // the statement that runs has the error, too
    return { client, address }
  } catch (error) {
    throw new CommandError('failure', `${variable}: ${unreached(error, address).message}`)
  }
}

/**
 * Examines the PostgreSQL database whose address is in a variable. It only reads.
 * @throws as `databaseClient`
 */
export async function examineDatabase(variable: string, durability?: 'trust-storage'): Promise<ExaminedDatabase> {
  if (isMysqlUrl(envText(process.env[variable] ?? ''))) {
    const advice = `Without --trial, --database checks only PostgreSQL. For MySQL or MariaDB, run: verdict doctor --database ${variable} --trial`
    return { variable, condition: { findings: [broken(new Error(advice))] } }
  }
  const { client, address } = await databaseClient(variable, 'verdict doctor')
  try {
    await client.connect()
  } catch (error) {
    return { variable, condition: { findings: [broken(unreached(error, address))] } }
  }
  try {
    const query = async <Row extends object>(text: string, values: readonly unknown[] = []): Promise<readonly Row[]> =>
      (await client.query<Row>(text, [...values])).rows
    return { variable, condition: { ...(await examineServer(query, undefined, durability)), tls: tlsOfClient(client) } }
  } catch (error) {
    return { variable, condition: { findings: [broken(error)] } }
  } finally {
    await client.end().catch(() => {})
  }
}

function broken(error: unknown): ExaminedDatabase['condition']['findings'][number] {
  return { severity: 'error', what: 'The database cannot be checked.', cure: messageOf(error) }
}

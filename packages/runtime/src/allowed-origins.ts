import { envText } from './env-text.ts'

/** The address of a database whose writes need not be atomic. It has no login. */
export interface AllowedDatabase {
  readonly host: string
  readonly port: number
  readonly database: string
}

const defaultPorts: Readonly<Record<string, number>> = { postgres: 5432, postgresql: 5432, mysql: 3306, mariadb: 3306 }

function defaultPortOf(entry: unknown): number | undefined {
  const [, scheme = ''] = /^\s*([a-z]+):\/\//.exec(String(entry)) ?? []
  return Object.hasOwn(defaultPorts, scheme) ? defaultPorts[scheme] : undefined
}

/** Whether an entry of `allow` names a database instead of an origin. */
export function isDatabaseEntry(entry: unknown): boolean {
  return defaultPortOf(entry) !== undefined
}

/**
 * Reads such an entry.
 * @param what the entry, as the error names it
 * @throws TypeError, which does not show the entry, because it may contain a password
 */
export function readDatabaseEntry(what: string, entry: unknown): AllowedDatabase {
  const url = URL.parse(envText(String(entry)).replace('@/', '@localhost/')) // a socket has a user but no host
  if (url === null || url.pathname.length < 2 || url.hostname.includes('*'))
    throw new TypeError(
      `${what} is not the address of one database: expected a host and a name, as in postgres://logs.internal/logs.`,
    )
  return {
    host: url.searchParams.get('host') ?? (decodeURIComponent(url.hostname).replaceAll(/[[\]]/g, '') || 'localhost'),
    port: Number(url.searchParams.get('port') ?? (url.port || defaultPortOf(entry))),
    database: decodeURIComponent(url.pathname.slice(1)),
  }
}

/**
 * Returns the origins and databases in `VERDICT_ALLOW`, with which an operator allows a tool that the deployment adds,
 * such as a tracer.
 * @throws TypeError, which does not show the entry, because the URL of such a tool may contain its key
 */
export function allowedByOperator(environment: NodeJS.ProcessEnv): {
  readonly allowedByOperator: readonly string[]
  readonly databasesOfOperator: readonly AllowedDatabase[]
} {
  const entries = envText(environment['VERDICT_ALLOW'] ?? '').split(/[\s,;]+/)
  const origins: string[] = []
  const databases: AllowedDatabase[] = []
  for (const [index, entry] of entries.filter(Boolean).map(envText).entries()) {
    const what = `Entry ${index + 1} of VERDICT_ALLOW`
    if (isDatabaseEntry(entry)) databases.push(readDatabaseEntry(what, entry))
    else origins.push(readOrigin(what, entry))
  }
  return { allowedByOperator: origins, databasesOfOperator: databases }
}

function readOrigin(what: string, entry: string): string {
  const url = URL.parse(entry)
  if ((url?.protocol === 'http:' || url?.protocol === 'https:') && !url.hostname.includes('*')) return url.origin
  throw new TypeError(
    `${what} is not an http: or https: URL without wildcards, nor the address of a database. Separate entries with commas, as in https://logs.example.com,http://localhost:8126.`,
  )
}

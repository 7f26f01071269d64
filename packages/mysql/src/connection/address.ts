import { ResourceUnfitError } from '@verdict/participant'
import { kindOf } from '@verdict/protocol'
import { connectionMessage, isBrokenUrl, isUrl, trimPart, urlEncoding } from '@verdict/sql'
import type { ConnectionOptions } from 'mysql2'
import { errorNumber, errorNumbers } from './server-error.ts'

/**
 * The address of a database and the login, with the same option names as in `createPool` of `mysql2`. Separate options
 * override `uri`.
 */
export interface Address {
  /**
   * The direct address of the server, such as `mysql://user:password@host:port/database`. A proxy that shares
   * sessions, such as ProxySQL, is refused.
   * @default the other address options are used
   */
  readonly uri?: string | undefined
  /**
   * The host. It overrides the host in `uri`.
   * @default `localhost`
   */
  readonly host?: string | undefined
  /**
   * The port. It overrides the port in `uri`.
   * @default 3306
   */
  readonly port?: number | undefined
  /**
   * The user to log in as. It overrides the user in `uri`.
   * @default none
   */
  readonly user?: string | undefined
  /**
   * The password, without any escaping. It overrides the password in `uri`.
   * @default none
   */
  readonly password?: string | undefined
  /**
   * The database. It overrides the database in `uri`, and is required if `uri` contains none.
   * @default the database in `uri`
   */
  readonly database?: string | undefined
  /**
   * Enables TLS, with the same options as in `mysql2`. Parameters of `uri` such as `ssl-mode` enable it too:
   * docs/operate/security.md#tls-to-the-database.
   * @default what `uri` asks for, otherwise the TLS of the pool, otherwise no encryption
   */
  readonly ssl?: ConnectionOptions['ssl'] | undefined
}

/**
 * Extracts the address from the options, and trims the whitespace that a file or variable may have added. The password
 * is not trimmed.
 */
export function addressOf({ uri, host, port, user, password, database, ssl }: Address): Address {
  return {
    uri: trimPart(uri),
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
export function faultInAddress(original: Address): string | undefined {
  const { uri, host, password, database } = addressOf(original)
  if (uri === undefined && database === undefined) {
    const named = (['uri', 'database'] as const).find((name) => name in original)
    if (named === undefined) return 'No database is named: expected uri, or host and database, or a pool of mysql2.'
    return `No database is named: ${named} is ${original[named] === undefined ? 'undefined' : 'empty'}. Is ${named === 'uri' ? 'DATABASE_URL' : 'its variable'} set for this process?`
  }
  if (password !== undefined && typeof password !== 'string') return `password is ${kindOf(password)}: expected a text.`
  if (isUrl(host)) return 'host is a URL: expected only the host name. Pass a URL as uri.'
  if (uri === undefined) return undefined
  if (!/^[a-z][\w+.-]*:\/\//i.test(uri)) return 'uri is not a URL: expected mysql://user:password@host:port/database.'
  return isBrokenUrl(uri) || !URL.canParse(uri)
    ? `uri cannot be read. If its password contains a character that is special in URLs, ${urlEncoding}.`
    : undefined
}

/** Advice for connection errors, by number or code. */
const remedies: ReadonlyMap<number | string, string> = new Map<number | string, string>([
  [
    errorNumbers.accessDenied,
    `Check user and password; if it contains a character that is special in URLs, ${urlEncoding}.`,
  ],
  [errorNumbers.databaseDenied, 'Run GRANT ALL for this user on the database, or name another one.'],
  [errorNumbers.unknownDatabase, 'Create the database, or name another one.'],
  [errorNumbers.tooManyConnections, 'Raise max_connections, or run fewer instances.'],
  [errorNumbers.tooManyOfUser, 'Raise the limit of the user, or run fewer instances.'],
  [errorNumbers.accountLimit, 'Raise that limit with ALTER USER, or run fewer instances.'],
  [errorNumbers.encryptionRequired, 'The server accepts only encrypted connections: add ssl: {}.'],
  [
    'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED',
    'Enable TLS with ssl, or on a network that you trust, add allowPublicKeyRetrieval=true to uri. See docs/start/requirements.md#logging-in-to-mysql.',
  ],
  [
    'HANDSHAKE_NO_SSL_SUPPORT',
    'Enable TLS on the server. To connect without TLS, leave ssl out, and use ssl-mode=DISABLED in the URL.',
  ],
  [
    'HANDSHAKE_SSL_ERROR',
    'Pass the CA certificate of the server in the option ssl, as in { ca }, or name its file in the URL with ssl-ca. Use a host name that is in the certificate.',
  ],
])

/** The error for an unreachable database, with advice about its address. */
export function unreached(error: unknown, endpoint: string | undefined): ResourceUnfitError {
  const cause = withoutSecrets(error)
  const detail = connectionMessage(cause).replace(/\.$/, '')
  const code = error instanceof Error && 'code' in error ? String(error.code) : ''
  const remedy =
    remedies.get(errorNumber(error) ?? code) ??
    'Check that the server is running, and that uri, or host and port, point to it.'
  return new ResourceUnfitError(
    `The database server${endpoint === undefined ? '' : ` at ${endpoint}`} could not be reached: ${detail}. ${remedy}`,
    { cause },
  )
}

/** Replaces an error that may contain a secret part of the address. Others are returned unchanged. */
function withoutSecrets(error: unknown): unknown {
  if (!(error instanceof Error)) return error
  if ('input' in error) return new Error('its address is not a URL')
  // If the server refuses a user without a password, the user's name may be the password.
  return error.message.includes('using password: NO')
    ? Object.assign(new Error(error.message.replace(/user '.*?'@/s, "user '…'@")), { code: Reflect.get(error, 'code') })
    : error
}

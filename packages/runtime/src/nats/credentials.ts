import {
  type Authenticator,
  credsAuthenticator,
  nkeyAuthenticator,
  nkeys,
  type TlsOptions,
} from '@nats-io/transport-node'
import { type Content, pem, readContent } from '../secret.ts'
import { type Access, files, type NatsCredentials, NatsOptionsError, natsVariables } from './options.ts'

/**
 * Returns TLS options whose certificates and keys are read again for each connection, since files are replaced while a
 * process runs. The client library would pass the bytes of a file unchanged, and TLS finds nothing in those with a
 * byte-order mark or in UTF-16.
 */
export function readingFiles(tls: TlsOptions): TlsOptions {
  const read = { ...tls }
  for (const name of ['ca', 'cert', 'key'] as const) {
    const path = read[files[name]]
    if (!path) continue
    delete read[files[name]]
    const text = (): string => readSetting(`tls.${files[name]}`, name, path, pem)
    Object.defineProperty(read, name, { enumerable: true, get: lastingText(text) })
  }
  return read
}

/** Completes a user name with the environment's password, since a name may be stored where the password must not. */
export function withPassword(
  login: NatsCredentials | undefined,
  fromEnv: NatsCredentials | undefined,
): NatsCredentials | undefined {
  return login?.user && login.pass === undefined ? { ...login, pass: fromEnv?.pass } : login
}

export function nonEmptyLogin(credentials: NatsCredentials | undefined): NatsCredentials | undefined {
  return credentials && Object.values(credentials).some(Boolean) ? credentials : undefined
}

export function nameOf({ user, token, nkey, creds }: NatsCredentials): string {
  if (user) return `the user ${user}`
  if (token) return 'the token'
  try {
    if (nkey) return `the nkey ${nkeys.fromSeed(readSeed(nkey)).getPublicKey()}`
    if (creds) return `the user ${userIn(readCreds(creds))}`
  } catch {
    // The file is being replaced, or has a form that only the server can read.
  }
  if (nkey) return 'the nkey'
  return creds ? 'the credentials file' : 'the authenticator'
}

/** Returns the name in a user's JWT, or its nkey. */
function userIn(creds: Uint8Array): string {
  const [, payload = ''] = /BEGIN NATS USER JWT-*\s+[\w-]+\.([\w-]+)\./.exec(Buffer.from(creds).toString()) ?? []
  const claims: { readonly name?: unknown; readonly sub?: unknown } = JSON.parse(
    Buffer.from(payload, 'base64url').toString(),
  )
  return String(claims.name || claims.sub)
}

const known: readonly string[] = [
  'user',
  'pass',
  'token',
  'nkey',
  'creds',
  'authenticator',
] satisfies (keyof NatsCredentials)[]

export function readLogin(credentials: NatsCredentials): Access['options'] {
  const { user, pass, token, nkey, creds, authenticator } = credentials
  const unknown = Object.keys(credentials).filter((name) => !known.includes(name))
  if (unknown.length > 0) {
    throw new NatsOptionsError(`credentials has no ${unknown.join(', ')}: expected ${known.join(', ')}`)
  }
  if (pass && !user)
    throw new NatsOptionsError(`there is a password and no user: set user as well, or ${natsVariables.user}`)
  const authenticators = [authenticator ?? []].flat()
  if (nkey) authenticators.push(lasting(() => nkeyAuthenticator(readSeed(nkey))))
  if (creds) authenticators.push(lasting(() => credsAuthenticator(readCreds(creds))))
  return {
    ...(user && { user }),
    ...(pass && { pass }),
    ...(token && { token }),
    ...(authenticators.length > 0 && { authenticator: authenticators }),
  }
}

/**
 * Reads a secret again for each connection, since files are replaced while a process runs. If that fails, the last one
 * is used, because an authenticator that throws would close the connection for good.
 */
function lasting(make: () => Authenticator): Authenticator {
  let last = make()
  void last('') // finds an invalid secret at once
  return (nonce) => {
    try {
      const next = make()
      const answer = next(nonce)
      last = next
      return answer
    } catch {
      return last(nonce)
    }
  }
}

/** The same for a text. */
function lastingText(read: () => string): () => string {
  let last = read()
  return () => {
    try {
      last = read()
    } catch {
      // Keep the last one.
    }
    return last
  }
}

const seed = /\bSU[A-Z2-7]{56}\b/i

const userSeed: Content = {
  what: 'the seed of a user (SU…)',
  find: (text) => seed.exec(text)?.[0].toUpperCase(),
}

const userCreds: Content = {
  what: "a user's JWT with its seed, as `nsc generate creds` writes them",
  find: (text) =>
    /BEGIN NATS USER JWT/.test(text) && seed.test(text) ? `${text.replaceAll('\r\n', '\n').trim()}\n` : undefined,
}

function readSeed(value: string): Uint8Array {
  return Buffer.from(readSetting('nkey', 'nkey', value, userSeed))
}

function readCreds(value: string): Uint8Array {
  return Buffer.from(readSetting('creds', 'creds', value, userCreds))
}

function readSetting(option: string, name: keyof typeof natsVariables, value: string, content: Content): string {
  try {
    return readContent(`${option} (or ${natsVariables[name]})`, String(value), content) // may be the bytes of a file
  } catch (error) {
    throw new NatsOptionsError(error instanceof Error ? error.message : String(error))
  }
}

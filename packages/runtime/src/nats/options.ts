import type { ConnectionOptions, TlsOptions } from '@nats-io/transport-node'
import { envText } from '../env-text.ts'
import { contentIn, pem } from '../secret.ts'

/** The login for NATS: a user with a password, a token, an nkey, or the credentials that `nsc` writes. */
export interface NatsCredentials {
  readonly user?: string | undefined
  readonly pass?: string | undefined
  readonly token?: string | undefined
  /** Seed of a user's nkey (`SU…`), or the path of a file that has it. */
  readonly nkey?: string | undefined
  /** Path of a credentials file, or its text. */
  readonly creds?: string | undefined
  /** One of the client library's, for what the others do not cover. */
  readonly authenticator?: ConnectionOptions['authenticator'] | undefined
}

/** The addresses of NATS, and the login. Missing settings are taken from the environment: `natsVariables`. */
export interface NatsAccess {
  /**
   * The output of `verdict token`, or the addresses of NATS servers as an array or a comma-separated string. The other
   * servers of a cluster are discovered automatically. `tls://` requires TLS. An address may include a login, as in
   * `nats://user:password@host`. See docs/operate/security.md#logging-in-to-nats.
   * @default VERDICT_NATS_URL
   */
  readonly servers?: string | readonly string[] | undefined
  /**
   * The credentials for NATS: docs/operate/security.md#logging-in-to-nats.
   * @default the environment's: docs/operate/configuration.md#settings
   */
  readonly credentials?: NatsCredentials | undefined
  /**
   * TLS files. `caFile` is the certificate of the authority that signed the server's certificate. Set `certFile` and
   * `keyFile` if the server requires a client certificate.
   * @default the environment's
   */
  readonly tls?: TlsOptions | undefined
}

/** The same settings as texts, from variables, a file or a command line. */
export type NatsSettings = { readonly [Name in keyof typeof natsVariables]?: string | undefined }

/** The environment variables of a NATS connection, for every role and for the command line. */
export const natsVariables = {
  servers: 'VERDICT_NATS_URL',
  user: 'VERDICT_NATS_USER',
  pass: 'VERDICT_NATS_PASSWORD',
  token: 'VERDICT_NATS_TOKEN',
  nkey: 'VERDICT_NATS_NKEY',
  creds: 'VERDICT_NATS_CREDS',
  ca: 'VERDICT_NATS_TLS_CA',
  cert: 'VERDICT_NATS_TLS_CERT',
  key: 'VERDICT_NATS_TLS_KEY',
} as const

/**
 * Parses settings that were given as texts. Certificates and keys are a file's path or its content. White space, quotes
 * and the end of a line around a value are removed; from passwords and tokens only the end of a line.
 */
export function natsAccess(settings: NatsSettings): NatsAccess {
  const clean = (name: string, value: string): string =>
    name === 'pass' || name === 'token' ? value.replace(/^\uFEFF|[\r\n]+$/g, '') : envText(value)
  const texts = Object.entries(settings).map(([name, value]) => [name, value && clean(name, value)])
  const { servers, ca, cert, key, ...credentials }: NatsSettings = Object.fromEntries(texts)
  const fileOrText = (name: keyof typeof files, value: string | undefined): TlsOptions => {
    const text = value && contentIn(value, pem)
    return text ? { [name]: text } : value ? { [files[name]]: value } : {}
  }
  const tls = { ...fileOrText('ca', ca), ...fileOrText('cert', cert), ...fileOrText('key', key) }
  return {
    servers: servers || undefined,
    credentials: Object.values(credentials).some(Boolean) ? credentials : undefined,
    tls: Object.keys(tls).length > 0 ? tls : undefined,
  }
}

/** For each TLS option that takes a text, the option that takes a file. */
export const files = { ca: 'caFile', cert: 'certFile', key: 'keyFile' } as const

/** Invalid options or variables for NATS. The message contains no secret. */
export class NatsOptionsError extends Error {
  override readonly name = 'NatsOptionsError'
  readonly code = 'bad-nats-options'
}

/** The connection options of the client library. */
export interface Access {
  /** Without logins, so that messages may contain them. */
  readonly addresses: readonly string[]
  /** The login that is used at the moment, for messages; undefined without one. */
  readonly loginName: string | undefined
  /**
   * The same before a server has accepted the login. A user name without a password is left out, because it may be a
   * token.
   */
  readonly attemptedLogin: string | undefined
  /** Whether it comes from the output of `verdict token`. */
  readonly isToken: boolean
  /** The names of the certificates in the token. */
  readonly authorities?: readonly string[]
  readonly options: Pick<
    ConnectionOptions,
    'authenticator' | 'user' | 'pass' | 'token' | 'tls' | 'pingInterval' | 'timeout'
  >
}

/** Advice for a service without the address of a server. A new user has usually not started one yet. */
export const howToNameServer: string =
  `set ${natsVariables.servers}, or servers, to an address such as nats://10.0.0.1:4222. ` +
  'For development, `npx verdict dev` starts one. In a test, call startInProcess() before you import code that connects'

import { withoutLogins } from './addresses.ts'
import { NatsOptionsError, natsVariables } from './options.ts'

const { user, pass, token, nkey, creds, ca, cert, key } = natsVariables

const howToLogIn =
  `Set credentials (user and pass, token, nkey or creds), write nats://user:password@host, or set ${user} and ${pass}, ` +
  `${token}, ${nkey} or ${creds}.`

/** NATS is unreachable or rejected the login. The message names the setting to change. */
export class NatsConnectionError extends Error {
  override readonly name = 'NatsConnectionError'
  readonly code = 'no-nats'

  /** @param login the login that was tried, if there was one */
  constructor(servers: string | readonly string[], cause: unknown, login?: string) {
    const named = withoutLogins(servers)
    const location = cause instanceof NatsOptionsError ? '' : ` at ${named}`
    const start = isRefusedHere(cause, named) ? ' For development, `npx verdict dev` starts one.' : ''
    super(`No connection to NATS${location}: ${explainToken(cause, named) ?? `${explain(cause, login)}${start}`}`, {
      cause,
    })
  }
}

/** Returns the reason and what to do, if the address is a token. */
function explainToken(cause: unknown, servers: string): string | undefined {
  if (!servers.startsWith('verdict://') || cause instanceof NatsOptionsError) return undefined
  const reason = cause instanceof Error ? cause.message : String(cause)
  if (isRefusedLogin(cause))
    return `the server rejected the token (${reason}). It was revoked, damaged, or made with another secret. Make a new one with \`verdict token\`, after the time in the file of --revoked if there is one.`
  if (isUntrusted(codeOf(cause)))
    return `the server has another secret than the token was made with (${reason}). Make a new token with \`verdict token\` and the secret of the servers.`
  return `${reason}. Check that \`verdict server\` runs there, and that its port is reachable.`
}

/** Whether no process listens on this machine. Usually a new user has not started the server yet. */
function isRefusedHere(cause: unknown, servers: string): boolean {
  return cause instanceof Error && /refused/i.test(cause.message) && /\/\/(127\.|localhost|\[::1\])/.test(servers)
}

/** Returns the reason, and what to do. */
function explain(cause: unknown, login: string | undefined): string {
  const reason = cause instanceof Error ? cause.message : String(cause)
  if (cause instanceof NatsOptionsError) return `${reason}.`
  if (isRefusedLogin(cause)) {
    return login === undefined
      ? `the server requires a login, but none was given (${reason}). ${howToLogIn}`
      : `the server rejected ${login} (${reason}). Check the secret, and that the server knows it. ${howToLogIn}`
  }
  const code = codeOf(cause)
  if (isAlert(code)) {
    return (
      `the server rejected the client certificate (${code}). Set tls.certFile and tls.keyFile, or ${cert} and ${key}, to a valid certificate signed ` +
      'by an authority that the server trusts.'
    )
  }
  // A server that requires our certificate closes the connection without a message, and the client library waits on.
  if (/^timeout$|certificate required/i.test(reason)) {
    return (
      `no answer (${reason}). Check the address. If the server requires a client certificate, set tls.certFile and tls.keyFile, or ` +
      `${cert} and ${key}.`
    )
  }
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return `the server's certificate is for another name (${reason}). Use an address that the certificate names.`
  }
  if (isUntrusted(code)) {
    return `the server's certificate is not trusted (${reason}). Set tls.caFile, or ${ca}, to the certificate of the authority that signed it. For \`verdict server\`, use the output of \`verdict token\` as the address instead.`
  }
  if (/'tls'/.test(reason)) {
    return `the server does not offer TLS (${reason}). Enable TLS on the server, or remove the option tls and use nats:// instead of tls://. A service with an https: origin in calls needs TLS too, as does one that passes such an origin to joinHttp, because its requests travel over NATS. If the network encrypts them, call an http: origin instead.`
  }
  return `${reason}. Check the address, and that a server runs there and accepts this login.`
}

/**
 * Whether a connection has failed because of the options, the login or TLS. Waiting does not help then, as it does if
 * no server answers.
 */
export function isMisconfigured(error: NatsConnectionError): boolean {
  const { cause } = error
  const lacksTls = cause instanceof Error && /'tls'/.test(cause.message)
  return cause instanceof NatsOptionsError || isRefusal(cause) || isUntrusted(codeOf(cause)) || lacksTls
}

function isUntrusted(code: string): boolean {
  return /CERT|SELF_SIGNED|ISSUER|VERIFY/.test(code)
}

/** Whether NATS refuses us, at first or later. */
export function isRefusal(error: unknown): error is Error {
  return isRefusedLogin(error) || isAlert(codeOf(error))
}

/**
 * Whether the server is closing a connection that has missed its pings. That needs no operator, and the loss of the
 * connection is reported anyway.
 */
export function isStaleConnection(error: Error): boolean {
  return /^stale connection$/i.test(error.message)
}

function isRefusedLogin(error: unknown): boolean {
  return (
    error instanceof Error &&
    (/^(User)?Auth(orization|enticationExpired)Error$/.test(error.name) ||
      /authentication revoked/i.test(error.message))
  )
}

/** Whether the server ended TLS with a reason. It has sent its own certificate by then, so it refuses ours. */
function isAlert(code: string): boolean {
  return /ALERT.*(CERTIFICATE|UNKNOWN_CA)/.test(code)
}

/** Returns the code of the system or of OpenSSL, from an error or its cause. */
function codeOf(error: unknown): string {
  if (!(error instanceof Error)) return ''
  return 'code' in error && typeof error.code === 'string' ? error.code : codeOf(error.cause)
}

import { errorsWithin } from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import { envText } from '@verdict/runtime'
import { looksSecret } from '@verdict/runtime/internal'

/** Where a connection goes. */
export interface Endpoint {
  readonly host: string | undefined
  readonly port: number | undefined
  readonly database: string | undefined
  /** Its socket. A service's own stream may be none. */
  readonly stream: unknown
}

/**
 * The names of a connection's server and database: by the configured host, and by the address of its socket. A server
 * has many names.
 */
export function endpointsOf({ host = 'localhost', port, database, stream }: Endpoint): readonly string[] {
  const { remoteAddress, remotePort } = Object(stream) as { remoteAddress?: string; remotePort?: number }
  const configured = `${machineOf(host)}:${port}/${database}`
  return remoteAddress === undefined
    ? [configured]
    : [configured, `${machineOf(remoteAddress)}:${remotePort}/${database}`]
}

/** One name for this machine, which is reached by sockets in a folder, too. */
function machineOf(host: string): string {
  const name = host.toLowerCase().replace(/^::ffff:/, '')
  return /^(localhost$|127\.|::1$|\/)/.test(name) ? 'localhost' : name
}

/** How to write a character of a password that has a meaning in a URL. */
export const urlEncoding = 'percent-encode it (%23 for #, %2F for /, %3F for ?, %40 for @, %25 for %)'

/**
 * Whether the URL of a database cannot be read. A `/`, `?` or `#` in a password ends the host part of the URL: the rest
 * would name another host, and parts of the password would appear in errors.
 */
export function isBrokenUrl(url: string): boolean {
  const [, address = ''] = /^[a-z]+:\/\/(.*)$/is.exec(url) ?? []
  return (
    /^[^/?#]*[/?#][^=]*@.*\//s.test(address) ||
    (address.includes('@') && !URL.canParse(`postgres://${address.replace('@/', '@socket/')}`))
  )
}

/** Removes the white space that a file or variable adds to a part of an address. An empty part becomes undefined. */
export function trimPart(value: string | undefined): string | undefined {
  return typeof value === 'string' ? envText(value) || undefined : value
}

/** Whether the option `host` has a URL. The name of the host appears in errors, and a URL may contain a password. */
export function isUrl(host: string | undefined): boolean {
  return host !== undefined && (/:\/\/|@|%[2-4]/.test(host) || looksSecret(host))
}

/**
 * The message of a connection error. If a host has several addresses, each may have an error, and the outer one has no
 * message.
 */
export function connectionMessage(error: unknown): string {
  const texts = errorsWithin(error).map((one) => messageOf(one))
  return [...new Set(texts)].filter((text) => text !== '').join(', ') || String(error)
}

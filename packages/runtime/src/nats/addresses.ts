import { envText } from '../env-text.ts'
import { looksSecret } from '../secret.ts'
import { type NatsCredentials, NatsOptionsError } from './options.ts'

/**
 * Returns addresses for messages, without their logins. Invalid ones are not shown, because they may be a part of a
 * login.
 */
export function withoutLogins(servers: string | readonly string[]): string {
  return splitAddresses(servers)
    .map((text) => parseAddress(text)?.address ?? '…')
    .join(',')
}

export interface ServerAddress {
  readonly address: string
  readonly isTls: boolean
  readonly login: NatsCredentials | undefined
}

/** Splits a list at commas, except at those in a password, which are followed by an `@` before the next address. */
export function splitAddresses(servers: string | readonly string[]): readonly string[] {
  return [servers]
    .flat()
    .map((server) => envText(String(server))) // may be a URL
    .flatMap((text) => text.split(/,(?=\s*[a-z+]+:\/\/)|,(?=[^@]*$)/i))
    .map(envText)
    .filter((text) => text !== '')
}

export function readAddresses(servers: string | readonly string[]): readonly ServerAddress[] {
  const texts = splitAddresses(servers)
  if (texts.length === 0)
    throw new NatsOptionsError('servers is empty: expected an address such as nats://10.0.0.1:4222')
  return texts.map((text, index) => {
    const address = parseAddress(text)
    if (address !== undefined) return address
    // The text may be a part of a password, so no message contains it.
    throw new NatsOptionsError(
      `address ${index + 1} of ${texts.length} cannot be used: expected one such as nats://10.0.0.1:4222 or tls://nats.example.com, ` +
        'with percent-encoding (%40 for @) for special characters in a password',
    )
  })
}

const host = /^(\[[\da-f:.]+\]|[\da-f:]*::[\da-f:.]*|[\p{L}\p{N}._-]+)(:\d{1,5})?\/?$/iu

/** Parses an address; undefined when it is invalid. */
export function parseAddress(text: string): ServerAddress | undefined {
  const [, scheme = '', userinfo, server = ''] = /^(?:([a-z+]+):\/\/)?(?:(.*)@)?([^@]*)$/is.exec(text) ?? []
  if (!host.test(server) || /^wss?$/i.test(scheme) || looksSecret(server)) return undefined
  return {
    address: scheme === '' ? server : `${scheme}://${server}`,
    isTls: /^tls$/i.test(scheme),
    login: userinfo ? loginIn(userinfo) : undefined,
  }
}

/** Parses the part before the `@`. A password that was not percent-encoded is used as it is. */
function loginIn(userinfo: string): NatsCredentials {
  const decode = (text: string): string => {
    try {
      return decodeURIComponent(text)
    } catch {
      return text
    }
  }
  const colon = userinfo.indexOf(':')
  if (colon < 0) return { token: decode(userinfo) }
  return { user: decode(userinfo.slice(0, colon)), pass: decode(userinfo.slice(colon + 1)) }
}

/** Returns the login of the addresses. A connection has the same one at all servers of a cluster. */
export function loginOf(addresses: readonly ServerAddress[]): NatsCredentials | undefined {
  const [login, ...others] = addresses.flatMap((address) => address.login ?? [])
  if (
    others.some((other) => other.user !== login?.user || other.pass !== login?.pass || other.token !== login?.token)
  ) {
    throw new NatsOptionsError(
      'the addresses have different logins: expected the same one in all of them, or in the first only',
    )
  }
  return login
}

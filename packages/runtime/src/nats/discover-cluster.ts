import type { NatsConnection } from '@nats-io/transport-node'
import { readAnnouncedServers } from './greeting.ts'
import type { Access } from './options.ts'

/** Longest delay of the start. The server has just answered, so its greeting normally takes one round trip. */
const limitMs = 3_000

/**
 * Lets a TLS connection with one address fail over in a cluster before nats-server 2.12. Such a server announces the
 * others only in its greeting, and the client library ignores addresses that arrive before TLS.
 *
 * Those addresses could be forged, and anyone can get a certificate from a public authority. So they are used only if
 * the user has chosen the authority. Otherwise this function warns.
 */
export async function discoverCluster(
  connection: NatsConnection,
  access: Access,
  warn: (error: Error) => void,
): Promise<void> {
  const { info } = connection
  const { addresses, isToken, options } = access
  if (isToken || addresses.length > 1 || !info?.cluster || info.connect_urls) return
  if (!(info.tls_required || info.tls_available) || !/^2\.(\d|1[01])\./.test(info.version)) return
  const server = connection.getServer()
  const hasAuthority = Boolean(options.tls?.ca) // also set for `caFile`
  const announced = await readAnnouncedServers(`nats://${server}`, { limitMs, keepsAlive: true })
  if (announced.length === 0 || connection.isClosed()) return
  if (hasAuthority) void keepServers(connection, server, announced)
  else
    warn(
      new Error(
        `This process may not find the other servers of the NATS cluster if ${server} fails, because nats-server ${info.version} announces them only before TLS begins. List all servers in VERDICT_NATS_URL or servers, or upgrade to nats-server 2.12 or later.`,
      ),
    )
}

/** The client library never removes a server that it was given, so the list is replaced whenever a server joins. */
async function keepServers(
  connection: NatsConnection,
  configured: string,
  announced: readonly string[],
): Promise<void> {
  // Without the current server in the list, the library would reconnect.
  const use = (others: readonly string[]): void =>
    connection.setServers([...new Set([configured, connection.getServer() || configured, ...others])])
  use(connection.info?.connect_urls ?? announced)
  for await (const { type } of connection.status()) {
    const current = connection.info?.connect_urls
    if (type === 'update' && current !== undefined) use(current)
  }
}

import type { TLSSocket } from 'node:tls'
import type { NatsConnection } from '@nats-io/transport-node'

interface Handle {
  ref(): unknown
  unref(): unknown
}

/** A socket with TLS also has these. */
interface Socket extends Handle, Partial<Pick<TLSSocket, 'getPeerCertificate' | 'getCertificate'>> {}

/** Private members of the client library, whose version is pinned for this reason. */
interface Handles {
  readonly protocol?: {
    readonly transport?: { readonly socket?: Socket; closed(): Promise<unknown> }
    readonly heartbeats?: { readonly timer?: Handle }
  }
}

/**
 * Sets whether a connection keeps the process alive. It affects the present socket and timer, so repeat it after each
 * reconnection and each ping.
 */
export function keepAlive(connection: NatsConnection, isNeeded: boolean): void {
  const { protocol } = connection as Handles
  const { socket } = protocol?.transport ?? {}
  if (isNeeded) socket?.ref()
  else {
    socket?.unref()
    protocol?.heartbeats?.timer?.unref()
  }
}

/**
 * Resolves with the error that closes the present socket. The client library does not report why an attempt to
 * reconnect has failed, for example because the server refuses our certificate.
 */
export async function closeReason(connection: NatsConnection): Promise<unknown> {
  return await (connection as Handles).protocol?.transport?.closed()
}

/**
 * When the first certificate of a connection ends, in ms since 1970: the server's or the client's. Undefined without
 * TLS.
 */
export function certificateEndsMs(connection: NatsConnection): number | undefined {
  const { socket } = (connection as Handles).protocol?.transport ?? {}
  const certificates = [socket?.getPeerCertificate?.(), socket?.getCertificate?.()]
  const ends = certificates.flatMap((each) =>
    each && 'valid_to' in each && typeof each.valid_to === 'string' ? Date.parse(each.valid_to) : [],
  )
  return ends.length === 0 ? undefined : Math.min(...ends)
}

const knownSocket = Symbol.for('verdict.known-socket')

/** Hides the present socket, which each reconnection replaces, from the checks for escapes in the package context. */
export function markSocket(connection: NatsConnection): void {
  const socket = (connection as Handles).protocol?.transport?.socket
  if (socket) Reflect.set(socket, knownSocket, true)
}

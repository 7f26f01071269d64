import type { TLSSocket } from 'node:tls'
import type { NatsConnection } from '@nats-io/transport-node'

interface Handle {
  ref(): unknown
  unref(): unknown
}

/** A socket with TLS also has these. */
interface Socket extends Handle, Partial<Pick<TLSSocket, 'getPeerCertificate' | 'getCertificate'>> {}

/**
 * Internals of the client library that keep a process alive, or waiting, and for which it has no API. If a later version names them
 * differently, processes stay alive, and wait.
 */
interface Handles {
  readonly protocol?: {
    readonly transport?: { readonly socket?: Socket; readonly isClosed?: boolean; readonly closeError?: Error }
    readonly heartbeats?: { readonly timer?: Handle }
    /** Ends the present attempt to connect. */
    readonly connectError?: (why: Error) => void
  }
}

/** Sets whether a connection keeps the process alive. It affects the present socket and timer, so repeat it after each reconnection and each ping. */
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
 * Ends an attempt to reconnect if the server has closed the connection, for example because it refuses our certificate. The client library
 * would wait for 20 seconds. Returns the reason, if it is known.
 */
export function abortReconnectAttempt(connection: NatsConnection): Error | undefined {
  const { protocol } = connection as Handles
  const { isClosed = false, closeError } = protocol?.transport ?? {}
  if (!isClosed || protocol?.connectError === undefined) return undefined
  protocol.connectError(closeError ?? new Error('The server hung up.'))
  return closeError
}

/** When the first certificate of a connection ends, in ms since 1970: the server's or the client's. Undefined without TLS. */
export function certificateEndsMs(connection: NatsConnection): number | undefined {
  const { socket } = (connection as Handles).protocol?.transport ?? {}
  const certificates = [socket?.getPeerCertificate?.(), socket?.getCertificate?.()]
  const ends = certificates.flatMap((each) =>
    each && 'valid_to' in each && typeof each.valid_to === 'string' ? Date.parse(each.valid_to) : [],
  )
  return ends.length === 0 ? undefined : Math.min(...ends)
}

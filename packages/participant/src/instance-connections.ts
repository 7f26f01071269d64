import type { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { markKnownSocket } from '@verdict/context'
import { sharedValue } from '@verdict/protocol/internal'

type KeepAlive = (isNeeded: boolean) => void

/** The open connections of this process's instances. Their number is limited by the instances' pools. */
const connections = sharedValue('connections of instances', () => ({ open: new Set<KeepAlive>(), isNeeded: true }))

/** Sets whether these connections keep the process alive. Without them, Node reports when the application is idle. */
export function keepProcessAlive(isNeeded: boolean): void {
  connections.isNeeded = isNeeded
  for (const keepAlive of connections.open) keepAlive(isNeeded)
}

/** Registers a connection of an instance. Call the returned function when it has closed. */
export function trackConnection(keepAlive: KeepAlive): () => void {
  connections.open.add(keepAlive)
  if (!connections.isNeeded) keepAlive(false)
  return () => void connections.open.delete(keepAlive)
}

/** Registers the socket of a database connection until it closes. A custom stream may lack `ref` and `unref`. */
export function trackSocket(socket: Duplex & Partial<Pick<Socket, 'ref' | 'unref'>>): void {
  if (socket.destroyed) return
  markKnownSocket(socket)
  const untrack = trackConnection((isNeeded) => void socket[isNeeded ? 'ref' : 'unref']?.())
  socket.once('close', untrack)
}

// The client library cannot cancel an attempt to connect. At a silent server, its socket would keep the process alive
// until the timeout. The library does not expose that socket, so it is taken from Node's diagnostics channel.
import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { queueMicrotask } from '../timers.ts'

const newSockets = 'net.client.socket'

/** Tells the sockets of an attempt from all others that the process opens meanwhile. */
const currentAttempt = new AsyncLocalStorage<readonly Socket[]>()
let openAttempts = 0

/**
 * Runs an attempt to connect. The signal cancels it only while the server is silent. After the server's greeting, the
 * attempt continues until it succeeds or times out, and the caller must close a connection that it no longer needs.
 */
export async function attemptUntil<T>(signal: AbortSignal, connect: () => Promise<T>): Promise<T> {
  const sockets: Socket[] = []
  const cancelled = AbortSignal.any([signal]) // Node warns of many listeners on one signal
  // TLS begins after the greeting. Destroying the socket beneath it during the login crashes the process.
  const closeSilentSockets = (): void => {
    for (const socket of sockets) if (socket.bytesRead === 0) socket.destroy()
  }
  const onSocket = (message: unknown): void => {
    if (currentAttempt.getStore() !== sockets) return
    sockets.push((message as { readonly socket: Socket }).socket)
    if (cancelled.aborted) queueMicrotask(closeSilentSockets) // the socket has not begun to connect yet
  }
  subscribe(newSockets, onSocket)
  cancelled.addEventListener('abort', closeSilentSockets)
  openAttempts += 1
  try {
    return await currentAttempt.run(sockets, connect)
  } finally {
    // With --no-async-context-frame, a storage that is enabled makes every promise of the process slower.
    if (--openAttempts === 0) currentAttempt.disable()
    unsubscribe(newSockets, onSocket)
    cancelled.removeEventListener('abort', closeSilentSockets)
  }
}

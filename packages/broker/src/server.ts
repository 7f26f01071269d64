import { once } from 'node:events'
import { createServer, type Server, type Socket } from 'node:net'
import { Broker, type Effect } from './core/broker.ts'

/** Most bytes that wait for a client that does not read, as with `nats-server`. */
const defaultMaxPendingBytes = 64 * 1024 * 1024

export interface BrokerOptions {
  /** The address to listen on. The default is 127.0.0.1, because the broker has no logins and no TLS. */
  readonly host?: string
  /** With 0, the system chooses a port. */
  readonly port: number
  /** Bytes that may wait for a client before it is disconnected. Default: 64 MiB. */
  readonly maxPendingBytes?: number
}

/** A running broker. */
export interface RunningBroker extends AsyncDisposable {
  readonly port: number
  /** Ends all connections, and releases the port. Idempotent. */
  stop(): Promise<void>
}

/**
 * Starts a broker with the core of NATS' client protocol, for development and tests.
 * @throws the system's error when it cannot listen on the port
 */
export async function startBroker({
  host = '127.0.0.1',
  port,
  maxPendingBytes = defaultMaxPendingBytes,
}: BrokerOptions): Promise<RunningBroker> {
  const server = createServer({ noDelay: true }).listen(port, host)
  await once(server, 'listening')
  return new ListeningBroker(server, maxPendingBytes)
}

class ListeningBroker implements RunningBroker {
  readonly port: number
  readonly #server: Server
  readonly #maxPendingBytes: number
  readonly #broker: Broker
  readonly #sockets = new Map<number, Socket>()

  constructor(server: Server, maxPendingBytes: number) {
    const address = server.address()
    if (address === null || typeof address === 'string') throw new Error('Broken invariant: the broker has a port.')
    this.port = address.port
    this.#server = server
    this.#maxPendingBytes = maxPendingBytes
    this.#broker = new Broker(this.port)
    server.on('connection', (socket) => this.#accept(socket))
  }

  async stop(): Promise<void> {
    if (!this.#server.listening) return
    const closed = once(this.#server, 'close')
    this.#server.close()
    for (const socket of this.#sockets.values()) socket.destroy()
    await closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  #accept(socket: Socket): void {
    const { id, effects } = this.#broker.open()
    this.#sockets.set(id, socket)
    socket.on('data', (bytes: Buffer) => this.#perform(this.#broker.receive(id, bytes)))
    socket.on('error', () => {}) // `close` follows
    socket.on('close', () => {
      this.#sockets.delete(id)
      this.#broker.close(id)
    })
    this.#perform(effects)
  }

  #perform(effects: readonly Effect[]): void {
    const corked = new Set<Socket>()
    for (const effect of effects) {
      const socket = this.#sockets.get(effect.to)
      if (socket === undefined || socket.destroyed) continue
      if (!corked.has(socket)) socket.cork() // one write for all results of a read
      corked.add(socket)
      if (effect.kind === 'end') socket.end()
      else socket.write(effect.bytes)
      if (socket.writableLength > this.#maxPendingBytes) this.#cutOff(effect.to, socket)
    }
    for (const socket of corked) socket.uncork()
  }

  /** Disconnects a client. Nothing more is sent to it, and its queue groups do not choose it. */
  #cutOff(id: number, socket: Socket): void {
    this.#broker.close(id)
    socket.destroy()
  }
}

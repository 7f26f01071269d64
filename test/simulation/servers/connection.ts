import { AsyncResource } from 'node:async_hooks'
import type { Bus, BusMessage, Clock, PublishOptions, SubscribeOptions, Subscription } from '@verdict/runtime'
import { PayloadTooLargeError } from '../../../packages/runtime/src/bus.ts'
import type {
  ConnectionChange,
  DrainingSubscription,
  ServerConnection,
} from '../../../packages/runtime/src/following/server-connection.ts'
import type { Endpoint, Interest } from '../../../packages/runtime/src/simulated/network.ts'
import { assertFilter, assertPublish } from '../../../packages/runtime/src/subject-syntax.ts'
import type { Server, Surroundings } from './server.ts'
import type { Session } from './session.ts'

/** The pause before a lost connection tries the next server. */
const reconnectMs = 250

/** The process that has a connection. */
export interface Holder {
  readonly endpoint: Endpoint
  readonly clock: Clock
  /** Returns a server that accepts its connection now, if there is one. */
  findServer(): Server | undefined
  open(server: Server, onChange: (change: ConnectionChange) => void): Session
}

/**
 * A connection as the NATS client has it: it stays at a server that answers its pings, and otherwise reconnects to any
 * server.
 */
export class Connection implements ServerConnection, Bus {
  server: string
  readonly #around: Surroundings
  readonly #holder: Holder
  readonly #interests = new Set<Interest>()
  readonly #flushes = new Set<() => void>()
  readonly #whenRegained = new Set<() => void>()
  #session: Session | undefined
  #onChange: ((change: ConnectionChange) => void) | undefined
  #isClosed = false

  /** Without a server it begins disconnected. */
  constructor(around: Surroundings, holder: Holder, server: Server | undefined) {
    this.#around = around
    this.#holder = holder
    this.server = server?.natsName ?? ''
    if (server === undefined) this.#planReconnection()
    else this.#attach(server)
  }

  /** The host of its server. Undefined while it is disconnected. */
  get host(): string | undefined {
    return this.#session?.server.host
  }

  get maxPayloadBytes(): number {
    return this.#around.simulation.network.maxPayloadBytes
  }

  publish(subject: string, payload: Uint8Array, options: PublishOptions = {}): void {
    assertPublish(subject, options)
    if (payload.length > this.maxPayloadBytes)
      throw new PayloadTooLargeError(subject, payload.length, this.maxPayloadBytes)
    const { endpoint } = this.#holder
    if (this.#isClosed || !endpoint.run.alive) return
    const { simulation, links } = this.#around
    const { replyTo, onNoResponders } = options
    const session = this.#session
    simulation.network.carry(endpoint, {
      subject,
      payload,
      replyTo,
      onNoResponders: onNoResponders && (() => this.#isClosed || onNoResponders()),
      route: () => {
        if (!session?.transmit()) return []
        const receivers = session.server.route(subject)
        return links.passes(session.server.host, endpoint.name) || receivers !== 'no responders' ? receivers : []
      },
    })
  }

  subscribe(
    filter: string,
    handler: (message: BusMessage) => void,
    { queue }: SubscribeOptions = {},
  ): DrainingSubscription {
    assertFilter(filter)
    const interest: Interest = {
      endpoint: this.#holder.endpoint,
      filter,
      tokens: filter.split('.'),
      queue,
      handler: AsyncResource.bind((message: BusMessage) => this.#isClosed || handler(message)),
      active: true,
    }
    this.#interests.add(interest)
    this.#session?.subscribe(interest)
    const drain = (): void => {
      if (this.#interests.delete(interest)) this.#session?.unsubscribe(interest)
    }
    return {
      drain,
      unsubscribe: () => {
        interest.active = false
        drain()
      },
    }
  }

  watchSubjects(filter: string, listener: (subject: string) => void): Subscription {
    return this.subscribe(filter, ({ subject }) => listener(subject))
  }

  onChange(listener: (change: ConnectionChange) => void): void {
    this.#onChange = listener
  }

  whenRegained(listener: () => void): Subscription {
    const callback = (): unknown => this.#isClosed || listener()
    this.#whenRegained.add(callback)
    // The nemesis also disconnects whole processes for a moment.
    const ofProcess = this.#around.simulation.network.whenRegained(this.#holder.endpoint, callback)
    return {
      unsubscribe: () => {
        this.#whenRegained.delete(callback)
        ofProcess.unsubscribe()
      },
    }
  }

  flush(): Promise<void> {
    if (this.#isClosed) return Promise.reject(new Error('The connection is closed.'))
    return new Promise((resolve) => {
      const onAnswer = (): void => {
        if (this.#flushes.delete(onAnswer)) this.#afterTransfer(resolve)
      }
      this.#flushes.add(onAnswer)
      this.#session?.ping(onAnswer)
    })
  }

  abandon(): void {
    this.#isClosed = true
    this.#session?.closeAtClient()
    this.#session = undefined
  }

  async close(): Promise<void> {
    this.abandon()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #attach(server: Server): void {
    const session = this.#holder.open(server, (change) => this.#afterTransfer(() => this.#changed(session, change)))
    this.#session = session
    this.server = server.natsName
    for (const interest of this.#interests) session.subscribe(interest)
    for (const onAnswer of [...this.#flushes]) session.ping(onAnswer)
  }

  #changed(session: Session, change: ConnectionChange): void {
    if (session !== this.#session) return
    if (change === 'disconnected') {
      this.#session = undefined
      this.#afterTransfer(() => this.#reconnect())
    }
    this.#onChange?.(change)
  }

  #reconnect(): void {
    if (this.#isClosed) return
    const server = this.#holder.findServer()
    if (server === undefined) {
      this.#planReconnection()
      return
    }
    this.#attach(server)
    this.#around.simulation.note(this.#holder.endpoint.name, `reconnected to ${server.host}`)
    this.#onChange?.('reconnected')
    for (const listener of [...this.#whenRegained]) listener()
  }

  #planReconnection(): void {
    this.#holder.clock.after(reconnectMs, () => this.#reconnect())
  }

  #afterTransfer(action: () => void): void {
    this.#holder.clock.after(this.#around.simulation.network.drawDelayMs(), action)
  }
}

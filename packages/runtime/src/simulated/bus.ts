import { AsyncResource } from 'node:async_hooks'
import {
  type Bus,
  type BusMessage,
  PayloadTooLargeError,
  type PublishOptions,
  type SubscribeOptions,
  type Subscription,
} from '../bus.ts'
import { assertPublish } from '../subject-syntax.ts'
import type { Endpoint, SimulatedNetwork } from './network.ts'
import type { Timeline } from './timeline.ts'

/**
 * The bus of one run of a process. Like the NATS client, it calls a handler in the asynchronous context of its
 * subscription.
 */
export class SimulatedBus implements Bus {
  readonly #network: SimulatedNetwork
  readonly #timeline: Timeline
  readonly #endpoint: Endpoint
  #closed = false

  constructor(network: SimulatedNetwork, timeline: Timeline, endpoint: Endpoint) {
    this.#network = network
    this.#timeline = timeline
    this.#endpoint = endpoint
  }

  get maxPayloadBytes(): number {
    return this.#network.maxPayloadBytes
  }

  publish(subject: string, payload: Uint8Array, options: PublishOptions = {}): void {
    assertPublish(subject, options)
    if (payload.length > this.maxPayloadBytes) {
      throw new PayloadTooLargeError(subject, payload.length, this.maxPayloadBytes)
    }
    if (this.#closed || !this.#endpoint.run.alive) return
    const { replyTo, onNoResponders } = options
    this.#network.carry(this.#endpoint, {
      subject,
      payload,
      replyTo,
      onNoResponders: onNoResponders && (() => this.#closed || onNoResponders()),
    })
  }

  subscribe(subject: string, handler: (message: BusMessage) => void, options?: SubscribeOptions): Subscription {
    if (this.#closed || !this.#endpoint.run.alive) return { unsubscribe: () => {} }
    return this.#network.subscribe(this.#endpoint, subject, AsyncResource.bind(handler), options)
  }

  whenRegained(listener: () => void): Subscription {
    return this.#network.whenRegained(this.#endpoint, () => this.#closed || listener())
  }

  flush(): Promise<void> {
    if (this.#closed) return Promise.reject(new Error('The bus is closed: nothing can be flushed any more.'))
    return new Promise((resolve) => {
      this.#timeline.plan(this.#network.drawDelayMs(), this.#endpoint.run, resolve)
    })
  }

  async close(): Promise<void> {
    this.#closed = true
    this.#network.leave(this.#endpoint.run)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

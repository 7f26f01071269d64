import { AsyncResource } from 'node:async_hooks'
import {
  type Bus,
  type BusMessage,
  PayloadTooLargeError,
  type PublishOptions,
  type SubscribeOptions,
  type Subscription,
  timers,
} from '@verdict/runtime'
import { matchesSubject } from '@verdict/runtime/internal'

/** The longest interval of Node's timers. */
const maxIntervalMs = 2 ** 31 - 1

const maxPayloadBytes = 1024 * 1024 // the default of NATS servers, so that tests have the same limit

/**
 * Receives each published message in place of the subscribers. `deliver` sends bytes to the message's subject, and may
 * be called later or several times.
 */
export type Interceptor = (payload: Uint8Array, deliver: (payload: Uint8Array) => void) => void

interface Interest {
  readonly tokens: readonly string[]
  readonly queue: string | undefined
  readonly handler: (message: BusMessage) => void
}

/**
 * A bus inside one process, with subjects, wildcards, queue groups and "no responders" as in NATS. No message is lost.
 * Messages are delivered in order, in a later event-loop turn, and never inside `publish`. Handlers run in the
 * asynchronous context of the subscription: as over a network, they do not see the publisher's active trace.
 */
export class MemoryBus implements Bus {
  readonly maxPayloadBytes: number = maxPayloadBytes
  readonly #interests = new Set<Interest>()
  /** An open bus keeps the process alive, as an open connection does. */
  readonly #alive = timers.setInterval(() => undefined, maxIntervalMs)
  #departing: (() => void)[] = []
  #interceptor: Interceptor | undefined
  #turn = 0
  #isClosed = false

  publish(subject: string, payload: Uint8Array, { replyTo, onNoResponders }: PublishOptions = {}): void {
    if (payload.length > maxPayloadBytes) throw new PayloadTooLargeError(subject, payload.length, maxPayloadBytes)
    if (this.#isClosed) return
    const bytes = new Uint8Array(payload) // the publisher may reuse its buffer
    const reportNoResponders = onNoResponders && AsyncResource.bind(onNoResponders)
    const deliver = (delivered: Uint8Array): void =>
      this.#later(() => {
        const reached = this.#receivers(subject)
        if (reached.length === 0) reportNoResponders?.()
        for (const { handler } of reached) handler({ subject, payload: delivered.slice(), replyTo })
      })
    if (this.#interceptor === undefined) deliver(bytes)
    else this.#interceptor(bytes, deliver)
  }

  /** Passes all messages through an interceptor, until the result is disposed of. */
  intercept(interceptor: Interceptor): Disposable {
    this.#interceptor = interceptor
    return {
      [Symbol.dispose]: () => {
        this.#interceptor = undefined
      },
    }
  }

  subscribe(subject: string, handler: (message: BusMessage) => void, { queue }: SubscribeOptions = {}): Subscription {
    const interest: Interest = { tokens: subject.split('.'), queue, handler: AsyncResource.bind(handler) }
    if (!this.#isClosed) this.#interests.add(interest)
    return { unsubscribe: () => void this.#interests.delete(interest) }
  }

  flush(): Promise<void> {
    if (this.#isClosed) return Promise.reject(new Error('The bus is closed.'))
    return new Promise((resolve) => this.#later(resolve))
  }

  async close(): Promise<void> {
    if (!this.#isClosed) await this.flush()
    this.#isClosed = true
    timers.clearInterval(this.#alive)
    this.#interests.clear()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /** Returns all subscribers without a queue group, and one member of each group in turn. */
  #receivers(subject: string): readonly Interest[] {
    const tokens = subject.split('.')
    const reached = [...this.#interests].filter((interest) => matchesSubject(interest.tokens, tokens))
    const groups = Map.groupBy(reached, ({ queue }) => queue)
    this.#turn += 1
    return [...groups].flatMap(([queue, members]) =>
      queue === undefined ? members : members.slice(this.#turn % members.length, (this.#turn % members.length) + 1),
    )
  }

  #later(action: () => void): void {
    this.#departing.push(action)
    if (this.#departing.length > 1) return
    timers.setImmediate(() => {
      const actions = this.#departing
      this.#departing = []
      for (const act of actions) act()
    })
  }
}

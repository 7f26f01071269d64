import type { BusMessage, SubscribeOptions } from '../bus.ts'
import type { DrainingSubscription, ServerConnection } from './server-connection.ts'

/**
 * How many more members a weighted subscription has in its queue group. NATS picks a member at random, including those
 * on a dead host until it has dropped the route to it. With this weight, one message in 65 is lost there instead of
 * every second one.
 */
const extraMembers = 64

/** One subscription of a `FollowingBus`, with its counterparts on the current connection and on earlier ones. */
export class MovingSubscription {
  readonly #subject: string
  readonly #handler: (message: BusMessage) => void
  readonly #options: SubscribeOptions
  readonly #parts = new Map<ServerConnection, DrainingSubscription>()
  #extras: readonly DrainingSubscription[] = []
  #isActive = true

  constructor(subject: string, handler: (message: BusMessage) => void, options: SubscribeOptions) {
    this.#subject = subject
    this.#handler = (message) => {
      if (this.#isActive) handler(message) // a drained counterpart may deliver after `end`
    }
    this.#options = options
  }

  /** Subscribes on a connection, unless that has happened already, and puts the extra weight there or removes it. */
  placeOn(connection: ServerConnection, isWeighted: boolean): void {
    const { queue } = this.#options
    if (!this.#parts.has(connection))
      this.#parts.set(connection, connection.subscribe(this.#subject, this.#handler, this.#options))
    for (const extra of this.#extras) extra.drain()
    this.#extras =
      isWeighted && queue !== undefined
        ? Array.from({ length: extraMembers }, () => connection.subscribe(this.#subject, this.#handler, { queue }))
        : []
  }

  /** Ends the counterpart on an earlier connection. */
  leave(connection: ServerConnection): void {
    this.#parts.get(connection)?.drain()
    this.#parts.delete(connection)
  }

  end(): void {
    this.#isActive = false
    for (const part of [...this.#parts.values(), ...this.#extras]) part.unsubscribe()
  }
}

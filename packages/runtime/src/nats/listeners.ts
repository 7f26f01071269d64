import { errors, type Msg, type NatsConnection, type Subscription } from '@nats-io/transport-node'
import type { SubscribeOptions } from '../bus.ts'
import type { DrainingSubscription } from '../following/server-connection.ts'
import { setImmediate, setTimeout } from '../timers.ts'

/**
 * First delay before a refused subscription is retried, because the server does not report a granted permission. Short,
 * for a permission that was only moved.
 */
const firstRetryMs = 100

const maxRetryMs = 2_000

interface Listener {
  readonly subject: string
  readonly queue: string | undefined
  readonly take: (message: Msg) => void
  readonly onRefused: ((error: Error) => void) | undefined
  subscription: Subscription
  /** Why it receives nothing. */
  refusal: Error | undefined
  /** Whether the server refused the last attempt. */
  isDenied: boolean
}

/** Called when the server ends or refuses a subscription, and when it accepts it again. */
export interface ListenerReports {
  /** Returns the error for the subscriber. */
  refused(subject: string, cause: Error): Error
  restored(subject: string): void
}

/**
 * The subscriptions of a connection. After a change of permissions the server ends the forbidden ones, and the client
 * library drops them. This class repeats them until the server accepts them.
 */
export class Listeners {
  readonly #connection: NatsConnection
  readonly #reports: ListenerReports
  readonly #listeners = new Set<Listener>()
  #areNew = false
  #retryMs = firstRetryMs
  #isRetrying = false

  constructor(connection: NatsConnection, reports: ListenerReports) {
    this.#connection = connection
    this.#reports = reports
  }

  /** The subjects that the server refuses at the moment, with the reason. */
  get refused(): ReadonlyMap<string, Error> {
    return new Map([...this.#listeners].flatMap(({ subject, refusal }) => (refusal ? [[subject, refusal]] : [])))
  }

  /** Calls `take` for each message. */
  listen(
    subject: string,
    take: (message: Msg) => void,
    options: Pick<SubscribeOptions, 'queue' | 'onRefused'>,
  ): DrainingSubscription {
    const { queue, onRefused } = options
    const subscription = this.#subscribe({ subject, queue, take })
    const listener: Listener = { subject, queue, take, onRefused, subscription, refusal: undefined, isDenied: false }
    this.#listeners.add(listener)
    this.#areNew = true
    return {
      unsubscribe: () => {
        this.#listeners.delete(listener)
        listener.subscription.unsubscribe()
      },
      drain: () => {
        this.#listeners.delete(listener)
        listener.subscription.drain().catch(() => {}) // rejects if the subscription or the connection has ended
      },
    }
  }

  /** Resolves when the server has accepted or refused all subscriptions. */
  async confirmed(): Promise<void> {
    const areNew = this.#areNew
    this.#areNew = false
    await this.#connection.flush()
    // A refusal arrives before the confirmation, and is emitted in the same turn.
    if (areNew) await new Promise((resolve) => setImmediate(resolve))
  }

  /** Processes an error of the connection. Returns whether it concerned a subscription. */
  handleError(error: Error): boolean {
    if (!(error instanceof errors.PermissionViolationError) || error.operation !== 'subscription') return false
    for (const listener of this.#listeners) {
      // If the server ends a subscription, its error has only the subject.
      if (listener.subject !== error.subject || (error.queue && error.queue !== listener.queue)) continue
      listener.isDenied = true
      if (listener.refusal !== undefined) continue
      this.#retryMs = firstRetryMs
      listener.refusal = this.#reports.refused(listener.subject, error)
      listener.onRefused?.(listener.refusal)
    }
    this.#retryLater()
    return true
  }

  #subscribe({ subject, queue, take }: Pick<Listener, 'subject' | 'queue' | 'take'>): Subscription {
    return this.#connection.subscribe(subject, {
      ...(queue !== undefined && { queue }),
      callback: (error, message) => {
        if (error === null) take(message)
      },
    })
  }

  #retryLater(): void {
    if (this.#isRetrying) return
    this.#isRetrying = true
    const retried = (): void => {
      this.#isRetrying = false
      if (this.refused.size > 0 && !this.#connection.isClosed()) this.#retryLater()
    }
    // Rejects when it is disconnected meanwhile; the next attempt will show.
    setTimeout(() => void this.#retry().then(retried, retried), this.#retryMs).unref()
    this.#retryMs = Math.min(2 * this.#retryMs, maxRetryMs)
  }

  async #retry(): Promise<void> {
    if (this.#connection.isClosed()) return
    const tried = [...this.#listeners].filter(({ refusal }) => refusal !== undefined)
    for (const listener of tried) {
      listener.subscription.unsubscribe()
      listener.isDenied = false
      listener.subscription = this.#subscribe(listener)
    }
    this.#areNew = true
    await this.confirmed()
    for (const listener of tried) {
      if (listener.isDenied || !this.#listeners.has(listener)) continue
      listener.refusal = undefined
      this.#reports.restored(listener.subject)
    }
  }
}

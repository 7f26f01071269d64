import type { Bus, BusMessage, SubscribeOptions, Subscription } from '../bus.ts'

/** A subscription that can also end without dropping the messages that its server has already sent. */
export interface DrainingSubscription extends Subscription {
  drain(): void
}

/** `stopping` means that the server has announced that it will close the connection. */
export type ConnectionChange = 'disconnected' | 'reconnected' | 'stopping'

/** A bus on one connection to one server. If it loses the connection, it may reconnect to any server. */
export interface ServerConnection extends Bus {
  /** The name of its NATS server, or of the last one while it is disconnected. */
  readonly server: string
  subscribe(subject: string, handler: (message: BusMessage) => void, options?: SubscribeOptions): DrainingSubscription
  /**
   * Reports the subject of each message at once, ahead of the messages that wait for their handlers in an overloaded
   * process.
   */
  watchSubjects(filter: string, listener: (subject: string) => void): Subscription
  /** Sets the one listener for changes of the connection. */
  onChange(listener: (change: ConnectionChange) => void): void
  /** Closes the connection without waiting for its server. */
  abandon(): void
}

/** Opens further connections. */
export interface Dialer<Connection extends ServerConnection> {
  readonly addresses: readonly string[]
  /**
   * Resolves with undefined if that fails, and never rejects.
   * @param wanted the only server that is of use, if there is one. A connection to another server need not be
   *   completed.
   */
  dial(address: string, wanted: string | undefined): Promise<Connection | undefined>
}

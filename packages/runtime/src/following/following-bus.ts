import type { Bus, BusMessage, PublishOptions, SubscribeOptions, Subscription } from '../bus.ts'
import { withTimeLimit } from '../time-limit.ts'
import type { Clock, Timer } from '../world.ts'
import { beaconFilter, beaconMs, hasBeacons, readBeacon } from './core/beacon.ts'
import {
  advanceChoice,
  type Choice,
  type ChoiceEffect,
  type ChoiceEvent,
  hearsLeader,
  isSettled,
  type LinkId,
  needsTicks,
  newChoice,
} from './core/choice.ts'
import { MovingSubscription } from './moving-subscription.ts'
import type { Dialer, ServerConnection } from './server-connection.ts'

/** How late a beacon may be before an idle process wakes for a tick. */
const beaconSlackMs = 25

/**
 * How long the server of an earlier connection may take to confirm that it has our last messages, and that we have its
 * last ones.
 */
const confirmationMs = 1_000

export interface FollowingOptions<Connection extends ServerConnection> {
  /** The first connection. */
  readonly connection: Connection
  readonly dialer: Dialer<Connection>
  readonly clock: Clock
  /** A random number from [0, 1), so that processes do not all move at the same moment. */
  readonly chance: number
  /** Called after each move. */
  readonly onMove?: (from: Connection, to: Connection) => void
}

/**
 * A bus that stays at the NATS server of the leader. It carries out the effects of `advanceChoice`. For a second after
 * a move both connections deliver, so a message may arrive twice, as on any bus.
 */
export class FollowingBus<Connection extends ServerConnection = ServerConnection> implements Bus {
  readonly #options: FollowingOptions<Connection>
  readonly #choice: Choice
  readonly #links = new Map<LinkId, Connection>()
  readonly #subscriptions = new Set<MovingSubscription>()
  readonly #whenRegained = new Set<() => void>()
  /** Repeats each flush in progress on the current connection. */
  readonly #flushes = new Set<() => void>()
  #current: Connection
  #lastLink: LinkId = 0
  #timer: Timer | undefined
  /** Resolves when the server of the previous connection has what was published there. */
  #handedOver: Promise<unknown> | undefined
  #leftSilentAtMs = Number.NEGATIVE_INFINITY
  #isWeighted = false
  #keepsAlive = true
  #isExamined = false
  #closing: Promise<void> | undefined

  constructor(options: FollowingOptions<Connection>) {
    const { connection, dialer } = options
    this.#options = options
    this.#current = connection
    this.#choice = newChoice(this.#adopt(connection), connection.server, dialer.addresses.length, options.chance)
    this.#planTick(beaconMs)
  }

  /** The connection on which the bus publishes. */
  get current(): Connection {
    return this.#current
  }

  /** Whether beacons of a leader arrive on the current connection. */
  get hearsLeader(): boolean {
    return hearsLeader(this.#choice)
  }

  get maxPayloadBytes(): number {
    return this.#current.maxPayloadBytes
  }

  get address(): string {
    return this.#current.address ?? ''
  }

  certificateEndsMs(): number | undefined {
    return this.#current.certificateEndsMs?.()
  }

  trouble(sinceMs: number): string | undefined {
    const present = this.#current.trouble?.(sinceMs)
    if (present !== undefined || this.#leftSilentAtMs < sinceMs) return present
    return `The connection to NATS at ${this.address} was lost in the meantime.`
  }

  lacking(): string | undefined {
    return this.#current.lacking?.()
  }

  async refusalOf(subjects: readonly string[]): Promise<Error | undefined> {
    return await this.#current.refusalOf?.(subjects)
  }

  async examine(): Promise<void> {
    this.#isExamined = true
    await this.#current.examine?.()
  }

  whenRegained(listener: () => void): Subscription {
    // One function for each call, so that the same `listener` can be added twice.
    const callback = (): void => listener()
    this.#whenRegained.add(callback)
    return { unsubscribe: () => void this.#whenRegained.delete(callback) }
  }

  keepAlive(isNeeded: boolean): void {
    this.#keepsAlive = isNeeded
    this.#current.keepAlive?.(isNeeded)
  }

  publish(subject: string, payload: Uint8Array, options?: PublishOptions): void {
    this.#current.publish(subject, payload, options)
  }

  subscribe(subject: string, handler: (message: BusMessage) => void, options: SubscribeOptions = {}): Subscription {
    const subscription = new MovingSubscription(subject, handler, options)
    subscription.placeOn(this.#current, this.#isWeighted)
    this.#subscriptions.add(subscription)
    return {
      unsubscribe: () => {
        if (this.#subscriptions.delete(subscription)) subscription.end()
      },
    }
  }

  flush(): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const attempt = (): void => {
      const connection = this.#current
      Promise.all([connection.flush(), this.#handedOver]).then(
        () => this.#flushes.delete(attempt) && resolve(),
        (error: unknown) => connection === this.#current && this.#flushes.delete(attempt) && reject(error),
      )
    }
    this.#flushes.add(attempt)
    attempt()
    return promise
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close(): Promise<void> {
    this.#timer?.cancel()
    for (const subscription of this.#subscriptions) subscription.end()
    await Promise.all([this.#current.close(), this.#handedOver])
    for (const connection of this.#links.values()) if (connection !== this.#current) connection.abandon()
  }

  /** Passes the events of a connection to the choice from now on. */
  #adopt(connection: Connection): LinkId {
    const link = ++this.#lastLink
    this.#links.set(link, connection)
    const onBeacon = (subject: string): void => {
      const beacon = readBeacon(subject)
      if (beacon !== undefined) this.#advance({ kind: 'beacon', link, beacon })
    }
    const watchBeacons = (): Subscription | undefined =>
      hasBeacons(connection.server) ? connection.watchSubjects(beaconFilter, onBeacon) : undefined
    let beacons = watchBeacons()
    connection.onChange((kind) => {
      // The next server may refuse the subscription.
      if (kind === 'disconnected') beacons?.unsubscribe()
      if (kind === 'reconnected') beacons = watchBeacons()
      this.#advance(kind === 'reconnected' ? { kind, link, server: connection.server } : { kind, link })
    })
    connection.whenRegained?.(() => {
      if (connection === this.#current) this.#reportRegained()
    })
    return link
  }

  #advance(event: ChoiceEvent): void {
    if (this.#closing !== undefined) return
    for (const effect of advanceChoice(this.#choice, event)) this.#carryOut(effect)
    if (event.kind === 'beacon' && isSettled(this.#choice)) this.#planTick(beaconMs + beaconSlackMs)
    else if (this.#timer === undefined) this.#planTick(beaconMs)
  }

  #planTick(delayMs: number): void {
    if (!needsTicks(this.#choice)) return
    this.#timer?.cancel()
    this.#timer = this.#options.clock.after(delayMs, () => {
      this.#timer = undefined
      this.#advance({ kind: 'tick' })
    })
  }

  #carryOut(effect: ChoiceEffect): void {
    if (effect.kind === 'dial') void this.#dial(effect)
    else if (effect.kind === 'move') this.#move(this.#connectionOf(effect.link), effect.wasSilent)
    else if (effect.kind === 'weigh') {
      this.#isWeighted = effect.isWeighted
      this.#placeSubscriptions()
    } else void this.#leave(effect.link, effect.kind === 'drain')
  }

  async #dial({ slot, address, wanted }: Extract<ChoiceEffect, { kind: 'dial' }>): Promise<void> {
    const { dialer } = this.#options
    const connection = await dialer.dial(dialer.addresses[address] as string, wanted)
    if (connection === undefined) return this.#advance({ kind: 'dialFailed', slot })
    if (this.#closing !== undefined) return connection.abandon()
    connection.keepAlive?.(false)
    this.#advance({ kind: 'opened', link: this.#adopt(connection), slot, server: connection.server })
  }

  #move(to: Connection, wasSilent: boolean): void {
    const from = this.#current
    this.#current = to
    to.keepAlive?.(this.#keepsAlive)
    from.keepAlive?.(false)
    this.#placeSubscriptions()
    this.#handedOver = wasSilent ? undefined : this.#confirm(from)
    if (wasSilent) this.#leftSilentAtMs = this.#options.clock.nowMs()
    for (const attempt of [...this.#flushes]) attempt()
    if (this.#isExamined) void to.examine?.()
    this.#options.onMove?.(from, to)
    if (wasSilent) this.#reportRegained()
  }

  async #leave(link: LinkId, drains: boolean): Promise<void> {
    const connection = this.#connectionOf(link)
    for (const subscription of this.#subscriptions) subscription.leave(connection)
    if (drains) await this.#confirm(connection)
    this.#links.delete(link)
    connection.abandon()
  }

  /**
   * Waits for one round trip to the server of an earlier connection, but not for a server that has failed meanwhile.
   */
  #confirm(connection: Connection): Promise<unknown> {
    return withTimeLimit(this.#options.clock, confirmationMs, () => connection.flush().catch(() => undefined))
  }

  #placeSubscriptions(): void {
    for (const subscription of this.#subscriptions) subscription.placeOn(this.#current, this.#isWeighted)
  }

  #reportRegained(): void {
    for (const listener of [...this.#whenRegained]) listener()
  }

  #connectionOf(link: LinkId): Connection {
    const connection = this.#links.get(link)
    if (connection === undefined) throw new Error(`The choice of a server names the unknown connection ${link}.`)
    return connection
  }
}

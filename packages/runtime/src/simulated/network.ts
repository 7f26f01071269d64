import type { Bus, BusMessage, SubscribeOptions, Subscription } from '../bus.ts'
import { assertFilter, matches } from '../subject-syntax.ts'
import type { Clock } from '../world.ts'
import type { SeededRandom } from './random.ts'
import type { ProcessRun, Timeline } from './timeline.ts'
import type { Trace } from './trace.ts'

/** Faults of the network. They can be changed at any moment of a run. */
export interface NetworkConditions {
  /** Probability that a message is lost: 0 to 1. */
  lossProbability: number
  /** Probability that a message arrives twice: 0 to 1. */
  duplicateProbability: number
  /** Probability that a message may overtake earlier ones between the same two processes: 0 to 1. */
  reorderProbability: number
  /** Transfer time of a message, drawn evenly between the two. */
  minDelayMs: number
  maxDelayMs: number
}

/** A network without faults. Runs start with it, and return to it to prove that everything ends. */
export const calmNetwork: NetworkConditions = {
  lossProbability: 0,
  duplicateProbability: 0,
  reorderProbability: 0,
  minDelayMs: 0.2,
  maxDelayMs: 0.6,
}

/** A message when it is sent. */
export interface DepartingMessage {
  /** Name of the sending process. */
  readonly from: string
  readonly subject: string
  readonly payload: Uint8Array
  readonly replyTo: string | undefined
}

/** A copy of a message when it arrives. */
export interface ArrivingMessage extends DepartingMessage {
  /** Name of the receiving process. */
  readonly to: string
}

/** A test's decision about a message: apply the conditions, lose it, or deliver it after a time. */
export type Fate = 'pass' | 'lose' | { readonly delayMs: number }

/** A message that a process sends. */
export interface Departure {
  readonly subject: string
  readonly payload: Uint8Array
  readonly replyTo: string | undefined
  readonly onNoResponders: (() => void) | undefined
  /** Chooses the receivers instead of the single broker. */
  readonly route?: () => Receivers
}

/** The connection of one run of a process. */
export interface Endpoint {
  readonly name: string
  readonly run: ProcessRun
}

/** A subscription at the broker. */
export interface Interest {
  readonly endpoint: Endpoint
  readonly filter: string
  readonly tokens: readonly string[]
  readonly queue: string | undefined
  readonly handler: (message: BusMessage) => void
  active: boolean
}

/** The subscriptions that receive a subject's messages: all of `listeners`, and one of each queue. */
interface Route {
  readonly listeners: readonly Interest[]
  readonly queues: readonly (readonly Interest[])[]
}

/**
 * Replaces the single broker with several servers, in this project's own simulator. The network still applies its
 * faults, and reports to its observers.
 */
export interface Topology {
  /** Returns the bus of a run that starts, or undefined if the process needs none. */
  connect(endpoint: Endpoint, clock: Clock): Bus | undefined
  /** Called when the sockets of a run are closed: at a crash, or at the next start after a power cut. */
  leave(run: ProcessRun): void
}

/** The subscriptions that receive one message. An empty list loses the message without a report. */
export type Receivers = readonly Interest[] | 'no responders'

/** The topology of each network that has one. It must be set before any process that uses the bus starts. */
export const topologies: WeakMap<SimulatedNetwork, Topology> = new WeakMap()

/** Most cached routes. Inboxes come and go, so the cache is cleared at this size. */
const maxRoutes = 10_000

/** The broker and the network of a simulation: subjects, queue groups, "no responders", and all faults. */
export class SimulatedNetwork {
  readonly conditions: NetworkConditions
  readonly maxPayloadBytes: number
  readonly #timeline: Timeline
  readonly #random: SeededRandom
  readonly #trace: Trace
  readonly #routes = new Map<string, Route>()
  readonly #cuts = new Set<string>()
  /** Processes without a connection to the broker. */
  readonly #offline = new Set<string>()
  /** Callbacks for a restored connection. */
  readonly #regaining = new Set<{ readonly endpoint: Endpoint; readonly listener: () => void }>()
  readonly #lastArrivals = new Map<string, Map<string, number>>()
  readonly #observers: ((message: DepartingMessage) => void)[] = []
  readonly #arrivalObservers: ((message: ArrivingMessage) => void)[] = []
  readonly #interceptors: ((message: DepartingMessage) => Fate)[] = []
  #interests: Interest[] = []

  constructor(
    timeline: Timeline,
    random: SeededRandom,
    trace: Trace,
    maxPayloadBytes: number,
    conditions: Partial<NetworkConditions>,
  ) {
    this.#timeline = timeline
    this.#random = random
    this.#trace = trace
    this.maxPayloadBytes = maxPayloadBytes
    this.conditions = { ...calmNetwork, ...conditions }
  }

  /** Changes the faults of the network. Messages in flight are not affected. */
  set(conditions: Partial<NetworkConditions>): void {
    Object.assign(this.conditions, conditions)
    this.#record('network', JSON.stringify(conditions))
  }

  /** Calls `observer` for each message that is sent, before anything happens to it. It may crash processes. */
  observe(observer: (message: DepartingMessage) => void): void {
    this.#observers.push(observer)
  }

  /** Calls `observer` for each copy of a message that arrives, before its receiver gets it. */
  observeArrivals(observer: (message: ArrivingMessage) => void): void {
    this.#arrivalObservers.push(observer)
  }

  /**
   * Lets a test decide about single messages. The first result other than 'pass' counts. Returns a function that ends
   * this.
   */
  intercept(interceptor: (message: DepartingMessage) => Fate): () => void {
    this.#interceptors.push(interceptor)
    return () => {
      const index = this.#interceptors.indexOf(interceptor)
      if (index >= 0) this.#interceptors.splice(index, 1)
    }
  }

  /** Loses messages from one process to the other from now on. The other direction is not affected. */
  cutOneWay(from: string, to: string): void {
    this.#cuts.add(wire(from, to))
    this.#record(from, 'cut one way', to)
  }

  /** Separates the two sides of a partition. Processes that are not named stay connected to all. */
  partition(side: readonly string[], otherSide: readonly string[]): void {
    for (const one of side) {
      for (const other of otherSide) {
        if (one === other) throw new Error(`${one} cannot be on both sides of a partition.`)
        this.#cuts.add(wire(one, other)).add(wire(other, one))
      }
    }
    this.#record(side.join(' '), 'partition', otherSide.join(' '))
  }

  /** Repairs all connections, or that between two processes. */
  heal(one?: string, other?: string): void {
    if (one === undefined || other === undefined) this.#cuts.clear()
    else for (const cut of [wire(one, other), wire(other, one)]) this.#cuts.delete(cut)
    this.#record(one ?? 'all', 'heal', other)
  }

  /** Disconnects a process from the broker. It can send nothing, and does not count as a subscriber. */
  disconnect(name: string): void {
    this.#offline.add(name)
    this.#routes.clear()
    this.#record(name, 'disconnect')
  }

  /** Connects a process again, with all its subscriptions. */
  reconnect(name: string): void {
    this.#offline.delete(name)
    this.#routes.clear()
    this.#record(name, 'reconnect')
    for (const { endpoint, listener } of this.#regaining)
      if (endpoint.name === name) this.#timeline.plan(0, endpoint.run, listener)
  }

  whenRegained(endpoint: Endpoint, listener: () => void): Subscription {
    const regaining = { endpoint, listener }
    this.#regaining.add(regaining)
    return { unsubscribe: () => void this.#regaining.delete(regaining) }
  }

  subscribe(
    endpoint: Endpoint,
    filter: string,
    handler: (message: BusMessage) => void,
    options: SubscribeOptions = {},
  ): Subscription {
    assertFilter(filter)
    const tokens = filter.split('.')
    const interest: Interest = { endpoint, filter, tokens, queue: options.queue, handler, active: true }
    this.#interests.push(interest)
    this.#routes.clear()
    return { unsubscribe: () => this.#forget([interest]) }
  }

  /** Ends all subscriptions of a run. */
  leave(run: ProcessRun): void {
    topologies.get(this)?.leave(run)
    for (const regaining of this.#regaining) if (regaining.endpoint.run === run) this.#regaining.delete(regaining)
    this.#forget(this.#interests.filter(({ endpoint }) => endpoint.run === run))
  }

  /** Delivers a message. The caller has checked subject and size, and gives up the payload's bytes. */
  carry(from: Endpoint, { subject, payload, replyTo, onNoResponders, route }: Departure): void {
    const message = { from: from.name, subject, payload, replyTo }
    for (const observer of this.#observers) observer(message)
    const fate = this.#offline.has(from.name) ? 'lose' : this.#decideFate(message)
    if (fate === 'lose' || (fate === 'pass' && this.#random.chance(this.conditions.lossProbability))) {
      this.#trace.record({ atMs: this.#timeline.nowMs, kind: 'lose', from: from.name, text: subject, payload })
      return
    }
    if (route !== undefined) {
      const receivers = route()
      if (receivers === 'no responders') this.#reportNoResponders(from, message, onNoResponders)
      else for (const interest of receivers) this.#send(from, interest, message, fate)
      return
    }
    const { listeners, queues } = this.#routeOf(subject)
    if (listeners.length === 0 && queues.length === 0) {
      this.#reportNoResponders(from, message, onNoResponders)
      return
    }
    for (const interest of listeners) this.#send(from, interest, message, fate)
    for (const queue of queues) this.#send(from, this.#random.pick(queue), message, fate)
  }

  /** Draws a transfer time by the present conditions. */
  drawDelayMs(): number {
    return this.#random.between(this.conditions.minDelayMs, this.conditions.maxDelayMs)
  }

  #decideFate(message: DepartingMessage): Fate {
    for (const interceptor of this.#interceptors) {
      const fate = interceptor(message)
      if (fate !== 'pass') return fate
    }
    return 'pass'
  }

  #send(from: Endpoint, interest: Interest, message: DepartingMessage, fate: Fate): void {
    const to = interest.endpoint.name
    if (this.#cuts.size > 0 && this.#cuts.has(wire(from.name, to))) {
      const { subject: text, payload } = message
      this.#trace.record({ atMs: this.#timeline.nowMs, kind: 'lose', from: from.name, to, text, payload })
      return
    }
    const delayMs = typeof fate === 'object' ? fate.delayMs : this.#orderedDelayMs(from.name, to)
    this.#deliverAfter(delayMs, interest, message)
    if (this.#random.chance(this.conditions.duplicateProbability)) {
      this.#deliverAfter(delayMs + this.drawDelayMs(), interest, message)
    }
  }

  /**
   * Messages between two processes keep their order, as on one connection, unless the conditions let this one overtake.
   */
  #orderedDelayMs(from: string, to: string): number {
    const delayMs = this.drawDelayMs()
    if (this.#random.chance(this.conditions.reorderProbability)) return delayMs
    const arrivals = this.#lastArrivals.getOrInsertComputed(from, () => new Map<string, number>())
    const { nowMs } = this.#timeline
    const arrivalMs = Math.max(arrivals.get(to) ?? 0, nowMs + delayMs)
    arrivals.set(to, arrivalMs)
    return arrivalMs - nowMs
  }

  #deliverAfter(delayMs: number, interest: Interest, message: DepartingMessage): void {
    const { endpoint, handler } = interest
    const sentMs = this.#timeline.nowMs
    const { from, subject, payload, replyTo } = message
    this.#timeline.plan(delayMs, endpoint.run, () => {
      if (!interest.active || this.#offline.has(endpoint.name)) return
      this.#trace.record({
        atMs: this.#timeline.nowMs,
        kind: 'deliver',
        from,
        to: endpoint.name,
        text: subject,
        payload,
        sentMs,
      })
      for (const observer of this.#arrivalObservers) observer({ ...message, to: endpoint.name })
      // Each receiver gets a copy of the bytes, and may change it.
      handler({ subject, payload: payload.slice(), replyTo })
    })
  }

  #reportNoResponders(from: Endpoint, message: DepartingMessage, onNoResponders: (() => void) | undefined): void {
    const { subject: text, payload } = message
    this.#trace.record({ atMs: this.#timeline.nowMs, kind: 'nobody', from: from.name, text, payload })
    if (onNoResponders === undefined || this.#random.chance(this.conditions.lossProbability)) return
    this.#timeline.plan(this.drawDelayMs(), from.run, onNoResponders)
  }

  #routeOf(subject: string): Route {
    const known = this.#routes.get(subject)
    if (known !== undefined) return known
    const tokens = subject.split('.')
    const reached = this.#interests.filter(
      ({ tokens: wanted, endpoint }) => !this.#offline.has(endpoint.name) && matches(wanted, tokens),
    )
    const queues = Map.groupBy(
      reached.filter(({ queue }) => queue !== undefined),
      ({ queue, filter }) => `${queue} ${filter}`,
    )
    const route = { listeners: reached.filter(({ queue }) => queue === undefined), queues: [...queues.values()] }
    if (this.#routes.size >= maxRoutes) this.#routes.clear()
    this.#routes.set(subject, route)
    return route
  }

  #record(from: string, text: string, to?: string): void {
    this.#trace.record({ atMs: this.#timeline.nowMs, kind: 'network', from, text, to })
  }

  #forget(gone: readonly Interest[]): void {
    for (const interest of gone) interest.active = false
    this.#interests = this.#interests.filter(({ active }) => active)
    this.#routes.clear()
  }
}

function wire(from: string, to: string): string {
  return `${from} ${to}`
}

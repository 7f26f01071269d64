import type { ConnectionChange } from '../../../packages/runtime/src/following/server-connection.ts'
import type { Endpoint, Interest } from '../../../packages/runtime/src/simulated/network.ts'
import { type Server, type Surroundings, staleMs } from './server.ts'

/** How long a client keeps a connection whose server does not answer its pings. */
const clientPatienceMs = 6_000

/**
 * One TCP connection between a process and a server. A cut loses its messages, but only delays its subscriptions and
 * flushes.
 */
export class Session {
  readonly server: Server
  readonly endpoint: Endpoint
  /** The subscriptions that the server knows. */
  readonly interests = new Set<Interest>()
  readonly #around: Surroundings
  /** Undefined once the client has given the connection up. */
  #onChange: ((change: ConnectionChange) => void) | undefined
  readonly #toServer: (() => void)[] = []
  readonly #toClient: (() => void)[] = []
  #lastAnswerMs: number

  constructor(around: Surroundings, server: Server, endpoint: Endpoint, onChange: (change: ConnectionChange) => void) {
    this.#around = around
    this.server = server
    this.endpoint = endpoint
    this.#onChange = onChange
    this.#lastAnswerMs = around.simulation.nowMs
    server.sessions.add(this)
  }

  /** Whether neither side has it any more. */
  get isOver(): boolean {
    return this.#onChange === undefined && !this.isAtServer()
  }

  /** Sends what has waited for a repair. Returns whether the server receives what the client sends now. */
  transmit(): boolean {
    const { links } = this.#around
    const [client, server] = [this.endpoint.name, this.server.host]
    const isOpen = this.isAtServer() && links.passes(client, server)
    if (isOpen) for (const action of this.#toServer.splice(0)) action()
    if (links.passes(server, client)) for (const action of this.#toClient.splice(0)) action()
    return isOpen
  }

  subscribe(interest: Interest): void {
    this.#send(() => {
      this.interests.add(interest)
      this.server.onInterestChanged()
    })
  }

  unsubscribe(interest: Interest): void {
    this.#send(() => this.interests.delete(interest) && this.server.onInterestChanged())
  }

  /** Calls `onAnswer` after a round trip to the server. */
  ping(onAnswer: () => void): void {
    this.#send(() => this.#toClient.push(onAnswer))
  }

  announceStop(): void {
    this.#toClient.push(() => this.#onChange?.('stopping'))
    this.transmit()
  }

  closeAtClient(): void {
    this.#onChange = undefined
    this.#send(() => this.closeAtServer())
  }

  closeAtServer(): void {
    if (this.server.sessions.delete(this)) this.server.onInterestChanged()
  }

  /** Lets each side notice that the other has closed the connection, or has not answered for too long. */
  supervise(): void {
    const { simulation, links } = this.#around
    const isReachable = links.passesBothWays(this.endpoint.name, this.server.host)
    if (this.transmit() && isReachable && this.endpoint.run.alive) this.#lastAnswerMs = simulation.nowMs
    const silentMs = simulation.nowMs - this.#lastAnswerMs
    if (silentMs >= staleMs) this.closeAtServer()
    const isClosed = this.server.isClosed || (this.server.isRunning && !this.server.sessions.has(this))
    const onChange = this.#onChange
    if (onChange === undefined || !((isClosed && isReachable) || silentMs >= clientPatienceMs)) return
    this.closeAtClient()
    onChange('disconnected')
  }

  isAtServer(): boolean {
    return this.server.isRunning && this.server.sessions.has(this)
  }

  #send(action: () => unknown): void {
    this.#toServer.push(action)
    this.transmit()
  }
}

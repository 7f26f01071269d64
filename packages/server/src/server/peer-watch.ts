import { type Namespace, parseGroupId } from '@verdict/protocol'
import type { ServerLinks } from '@verdict/protocol/internal'
import type { Subscription, World } from '@verdict/runtime'
import { cardSubject, serviceSubjects } from './access/roles.ts'
import { type Card, cardSchema, readMessage } from './core/card.ts'

/** A peer counts as heard for this long after its last card. */
const heardMs = 3_000

/**
 * A service counts as running for this long after its last message. A participant with a prepared branch inquires at
 * least every 15 s.
 */
const wantedMs = 20_000

/** Cards that are kept. A group has at most seven servers, and each restart leaves one card behind for a moment. */
const maxCards = 64

/** Exchanges cards with the other servers, and listens for services of an earlier group. */
export class PeerWatch {
  readonly #world: Pick<World, 'bus' | 'clock'>
  readonly #namespace: Namespace
  readonly #groupName: string
  readonly #heard = new Map<string, { readonly card: Card; readonly atMs: number }>()
  /** When each of the other servers in `--peers` was last heard. One that was never heard counts from the start. */
  readonly #heardAtMs: Map<string, number>
  readonly #name: string
  readonly #startMs: number
  #wanted: { readonly group: string; readonly atMs: number } | undefined
  #listeners: readonly Subscription[] = []
  /** When another process was first heard. Only from then on do the messages of its services arrive here. */
  lastNewcomerAtMs: number = Number.NEGATIVE_INFINITY

  /** @param own this server's own card */
  constructor(
    world: Pick<World, 'bus' | 'clock'>,
    namespace: Namespace,
    groupName: string,
    own: Pick<Card, 'name' | 'process' | 'peers'>,
  ) {
    this.#world = world
    this.#namespace = namespace
    this.#groupName = groupName
    this.#name = own.name
    this.#startMs = world.clock.nowMs()
    this.#heardAtMs = new Map(own.peers.filter((name) => name !== own.name).map((name) => [name, this.#startMs]))
    world.bus.subscribe(cardSubject(namespace, groupName), ({ payload }) => {
      const card = readMessage(cardSchema, payload)
      if (card === undefined || card.process === own.process) return
      if (this.#heardAtMs.has(card.name)) this.#heardAtMs.set(card.name, world.clock.nowMs())
      if (!this.#heard.has(card.process)) this.lastNewcomerAtMs = world.clock.nowMs()
      if (this.#heard.has(card.process) || this.#heard.size < maxCards)
        this.#heard.set(card.process, { card, atMs: world.clock.nowMs() })
    })
  }

  /** The cards of the other processes. */
  get others(): readonly Card[] {
    const nowMs = this.#world.clock.nowMs()
    for (const [process, { atMs }] of this.#heard) if (nowMs - atMs >= heardMs) this.#heard.delete(process)
    return [...this.#heard.values()].map(({ card }) => card)
  }

  /** How well this server hears the others, for operators. */
  get links(): ServerLinks {
    const since = (atMs: number): number => Math.round(this.#world.clock.nowMs() - atMs)
    const peers = [...this.#heardAtMs].map(([name, atMs]) => ({ name, silentMs: since(atMs) }))
    return { name: this.#name, runningMs: since(this.#startMs), peers }
  }

  /** The group with this name that a service has addressed lately. */
  get wanted(): string | undefined {
    return this.#wanted && this.#world.clock.nowMs() - this.#wanted.atMs < wantedMs ? this.#wanted.group : undefined
  }

  send(card: Card): void {
    this.#world.bus.publish(cardSubject(this.#namespace, this.#groupName), Buffer.from(JSON.stringify(card)))
  }

  /**
   * Listens only while the volume knows of no group, because another subscriber would hide from clients that their
   * group has no leader.
   */
  listenForServices(isNeeded: boolean): void {
    if (isNeeded === this.#listeners.length > 0) return
    for (const listener of this.#listeners) listener.unsubscribe()
    const subjects = isNeeded ? serviceSubjects(this.#namespace) : []
    this.#listeners = subjects.map((each) => this.#world.bus.subscribe(each, ({ subject }) => this.#addressed(subject)))
    this.#wanted = undefined
  }

  #addressed(subject: string): void {
    const [, , , group = ''] = subject.split('.')
    try {
      if (parseGroupId(group).name === this.#groupName) this.#wanted = { group, atMs: this.#world.clock.nowMs() }
    } catch {
      // A check of permissions uses a subject that names no group.
    }
  }
}

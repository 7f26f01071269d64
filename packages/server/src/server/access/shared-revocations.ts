// A token on the list of any server is refused by all. Each server sends only its own file, so that deleting a line
// everywhere lifts it.
import { hash } from 'node:crypto'
import type { Namespace } from '@verdict/protocol'
import { type Bus, connectNats, type Subscription } from '@verdict/runtime'
import { processClock, withTimeLimit } from '@verdict/runtime/internal'
import { z } from 'zod'
import { readMessage } from '../core/card.ts'
import { addressOf, type Peer } from '../peers.ts'
import { cardSubject, serverOwner } from './roles.ts'
import type { Secrets } from './secret.ts'
import { makeToken, type Revocations } from './tokens.ts'

/** How often a server sends its list. */
const sendMs = 250

/** How long a starting server waits for the list of a peer. */
const fetchMs = 2_000

/** The most names that fit into one message with room to spare. The latest revocations are sent. */
const maxShared = 5_000

const listSchema = z.object({
  server: z.string(),
  revoked: z.array(z.tuple([z.string().max(30), z.number()])).max(maxShared),
})

/** No group can have this name. Only servers may use the subject, because it is that of a card. */
const subjectIn = (namespace: Namespace): string => cardSubject(namespace, 'revoked_tokens')

interface Cluster {
  readonly secrets: Secrets
  readonly namespace: Namespace
  readonly self: Peer
  readonly peers: readonly Peer[]
}

/** The list of one server, and the latest list of each of its peers. */
export class SharedRevocations {
  own: Revocations = new Map()
  readonly #cluster: Cluster
  /** A silent peer's list stays in force. */
  readonly #ofPeers = new Map<string, Revocations>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** What this server must refuse, sorted by name. */
  get all(): Revocations {
    const entries = [this.own, ...this.#ofPeers.values()].flatMap((list) => [...list])
    // Of two entries with one name, the map keeps the later.
    return new Map(entries.toSorted(([a, aMs], [b, bMs]) => a.localeCompare(b) || aMs - bMs))
  }

  /** Equal on servers whose files have the same content. */
  get digest(): string {
    return hash('sha256', String([...this.own].map(String).toSorted())).slice(0, 8)
  }

  /** Asks each peer at its port for clients, because the route between two servers needs this server's NATS. */
  async fetch(): Promise<void> {
    const { secrets, self, peers } = this.#cluster
    // At the beginning of a rotation, a peer may know only the first secret.
    const logins: readonly Secrets[] = secrets.length > 1 ? [secrets, [secrets[0]]] : [secrets]
    const others = peers.filter((peer) => peer !== self)
    await Promise.all(others.flatMap((peer) => logins.map((login) => this.#fetchFrom(peer, login))))
  }

  /** Sends and receives the lists for as long as the process runs. */
  exchange(bus: Bus): void {
    const { namespace, self, peers } = this.#cluster
    if (peers.length === 1) return
    this.#listen(bus)
    setInterval(() => {
      const revoked = [...this.own].toSorted(([, a], [, b]) => b - a).slice(0, maxShared)
      bus.publish(subjectIn(namespace), Buffer.from(JSON.stringify({ server: self.name, revoked })))
    }, sendMs).unref()
  }

  async #fetchFrom(peer: Peer, secrets: Secrets): Promise<void> {
    const servers = makeToken(secrets, [addressOf(peer)], { name: serverOwner, role: 'server' }, Date.now())
    const connecting = connectNats({ servers, name: `verdict server ${this.#cluster.self.name}`, onStatus() {} })
    const listed = connecting.then(
      (bus) => new Promise<void>((resolve) => this.#listen(bus, (name) => name === peer.name && resolve())),
    )
    await withTimeLimit(processClock, fetchMs, () => listed).catch(() => undefined) // the peer is down
    void connecting.then((bus) => bus.close()).catch(() => undefined)
  }

  #listen(bus: Bus, onList?: (server: string) => void): Subscription {
    const { namespace, self, peers } = this.#cluster
    return bus.subscribe(subjectIn(namespace), ({ payload }) => {
      const list = readMessage(listSchema, payload)
      if (list === undefined || list.server === self.name || !peers.some(({ name }) => name === list.server)) return
      this.#ofPeers.set(list.server, new Map(list.revoked))
      onList?.(list.server)
    })
  }
}

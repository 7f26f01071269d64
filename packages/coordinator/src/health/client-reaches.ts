import type { OwnerName } from '@verdict/protocol'
import type { ActivityReport, ClientReach, ClientToken } from '@verdict/protocol/internal'
import { BoundedMap } from '@verdict/runtime/internal'

/** A report counts for this long. A busy client sends one every 5 s. */
const shownMs = 15_000

/** Clients that are remembered. They must fit into every status of a replica. */
const maxClients = 32

/**
 * Remembers the clients that cannot reach all servers. A follower also hears those of its own server, which may be cut
 * from the leader.
 */
export class ClientReaches {
  readonly #latest = new BoundedMap<string, { readonly reach: ClientReach; readonly atMs: number }>(maxClients)
  readonly #tokens = new BoundedMap<string, { readonly token: ClientToken; readonly atMs: number }>(maxClients)

  add(nowMs: number, owner: OwnerName, { reach, process, isLast }: ActivityReport): void {
    const key = `${owner} ${process}`
    const authorities = reach?.authorities
    if (authorities) this.#tokens.set(`${owner} ${authorities.join()}`, { token: { owner, authorities }, atMs: nowMs })
    if (reach === undefined || reach.unreachable.length === 0 || isLast) this.#latest.delete(key)
    else this.#latest.set(key, { reach: { ...reach, owner }, atMs: nowMs })
  }

  /** The tokens of all clients that are busy, whichever servers they reach. */
  tokens(nowMs: number): readonly ClientToken[] {
    return [...this.#tokens.values()].filter(({ atMs }) => nowMs - atMs < shownMs).map(({ token }) => token)
  }

  list(nowMs: number): readonly ClientReach[] {
    return [...this.#latest.values()].filter(({ atMs }) => nowMs - atMs < shownMs).map(({ reach }) => reach)
  }
}

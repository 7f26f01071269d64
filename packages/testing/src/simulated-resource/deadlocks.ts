import type { LockWait, LockWaitSource } from '@verdict/participant'
import type { TransactionId } from '@verdict/protocol'
import type { Connection } from './connection.ts'
import type { Server, Transaction } from './server.ts'

export interface SessionPoolPorts {
  /** Returns the name of a session that no store has used yet. */
  readonly newSession: () => string
  /** Runs a statement on a separate connection. */
  readonly query: <T>(statement: (server: Server) => T) => Promise<T>
}

/**
 * The sessions of an instance's branches, and their lock waits. As in a connection pool, a branch gets the session that
 * was released last, so the name of a session soon stands for another transaction.
 */
export class SessionPool implements LockWaitSource {
  readonly #ports: SessionPoolPorts
  readonly #idle: string[] = []
  readonly #used = new Map<string, { readonly id: TransactionId | undefined; readonly connection: Connection }>()

  constructor(ports: SessionPoolPorts) {
    this.#ports = ports
  }

  take(id: TransactionId | undefined, connection: Connection): string {
    const session = this.#idle.pop() ?? this.#ports.newSession()
    this.#used.set(session, { id, connection })
    return session
  }

  /** A session whose connection has broken is not used again, because it may still hold locks. */
  release(session: string, isIntact: boolean): void {
    this.#used.delete(session)
    if (isIntact) this.#idle.push(session)
  }

  async read(minRunningMs: number): Promise<readonly LockWait[] | undefined> {
    if (![...this.#used.values()].some(({ connection }) => connection.hasRunFor(minRunningMs))) return undefined
    return this.#ports.query((server) =>
      server.locks.waits().flatMap(({ owner, key, blockers }) => {
        if (owner.id === undefined || !this.#has(owner)) return []
        const named = blockers.flatMap((holder) => this.#describe(server, holder))
        return [{ waiter: owner.id, what: key.replace(/^data /, 'key '), blockers: named }]
      }),
    )
  }

  ownerOf(session: string): TransactionId | undefined {
    const used = this.#used.get(session)
    return used?.connection.promotedTo ?? used?.id
  }

  #has({ session }: Transaction): boolean {
    return session !== undefined && this.#used.has(session)
  }

  /** As with a real server, an open branch of another instance shows only its session. */
  #describe(server: Server, holder: Transaction): LockWait['blockers'] {
    const transaction = this.#has(holder) ? holder.id : undefined
    const known = server.nameOf(holder)?.id ?? transaction
    if (known !== undefined) return [{ transaction: known }]
    return holder.session === undefined ? [] : [{ session: holder.session }]
  }
}

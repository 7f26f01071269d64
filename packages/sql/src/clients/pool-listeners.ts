// The clients of a branch do not come from the real pool, so this listener would not run for them:
//   pool.on('acquire', (client) => client.query("select set_config('app.tenant', $1, false)", [tenant()]))

import { AsyncLocalStorage } from 'node:async_hooks'

/**
 * Returns the listeners of the service's pool for an event. Each takes the client, and the error with which the client
 * was released.
 */
export type ListenersOf = (event: 'acquire' | 'release') => readonly ((client: object, error: unknown) => unknown)[]

/** One event for one client, while its listeners run. */
export interface ListenerCall {
  readonly client: object
  /** The client in whose turn the statements of the listeners are sent. */
  readonly turnOf: object
  readonly replies: Promise<unknown>[]
  isDone: boolean
}

const running = new AsyncLocalStorage<ListenerCall>()

/**
 * Calls the `acquire` and `release` listeners of the service's pool for the clients of a branch. Many services choose
 * the tenant there.
 */
export class PoolListeners {
  readonly #listenersOf: ListenersOf
  /** The clients for which `acquire` was emitted, each with the guests whose `release` event waits for its own. */
  readonly #acquired = new WeakMap<object, (readonly [client: object, error: unknown])[]>()

  constructor(listenersOf: ListenersOf) {
    this.#listenersOf = listenersOf
  }

  get exist(): boolean {
    return this.#listenersOf('acquire').length > 0 || this.#listenersOf('release').length > 0
  }

  /** The call that the running code belongs to, if that code is a listener for this client. */
  callFor(client: object | undefined): ListenerCall | undefined {
    const call = running.getStore()
    return call !== undefined && call.client === client && !call.isDone ? call : undefined
  }

  /**
   * Sends a listener's statement as part of its call. A listener that does not await the statement may have returned
   * before the statement gets its turn.
   */
  sendFor<T>(call: ListenerCall, send: () => Promise<T>): Promise<T> {
    const resumed: ListenerCall = { ...call, isDone: false }
    const reply = running.run(resumed, send)
    const end = (): void => {
      resumed.isDone = true
    }
    reply.then(end, end)
    return reply
  }

  /** Resolves when the listeners have returned, with the replies to their statements. */
  async acquire(client: object): Promise<readonly Promise<unknown>[]> {
    if (!this.exist) return []
    this.#acquired.set(client, [])
    return await this.#emit('acquire', client, client)
  }

  /**
   * Calls the listeners at once, and resolves when their statements have replies. It never rejects, because the branch
   * knows which statements have failed.
   * @param host the holder whose guest the client is. The listeners then run when the host is released, because they
   *   may reset a setting that it needs.
   */
  async release(client: object, error: unknown, host: object | undefined): Promise<void> {
    const guests = this.#acquired.get(client)
    if (guests === undefined) return
    this.#acquired.delete(client)
    const due = [...guests, [client, error] as const]
    const later = host && this.#acquired.get(host)
    if (later) later.push(...due)
    else
      await Promise.allSettled(due.map(async (one) => Promise.all(await this.#emit('release', one[0], client, one[1]))))
  }

  async #emit(
    event: 'acquire' | 'release',
    client: object,
    turnOf: object,
    error?: unknown,
  ): Promise<readonly Promise<unknown>[]> {
    const call: ListenerCall = { client, turnOf, replies: [], isDone: false }
    try {
      await running.run(call, () => Promise.all(this.#listenersOf(event).map((listener) => listener(client, error))))
      return call.replies
    } finally {
      call.isDone = true
    }
  }
}

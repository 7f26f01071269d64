import { timers } from '@verdict/runtime'
import type { Connector, Pool, PooledConnection } from './pool.ts'

// The branches that hold the connections may themselves wait for a queued branch, so a stalled queue must fail.
const maxStallMs = 3_000
const retryMs = 100 // no event reports that another process has closed a connection

interface Waiter<Connection> {
  readonly sinceMs: number
  readonly budgetMs: number
  readonly patienceMs: number
  readonly resolve: (connection: Connection) => void
  readonly reject: (error: unknown) => void
}

/** Branches that wait in order because the server has no connection to spare. Phase two never waits here (rule R14). */
export class ConnectionQueue<Connection extends PooledConnection> {
  readonly #pool: Pool<Connection>
  readonly #connector: Connector<Connection>
  readonly #nowMs: () => number
  readonly #waiters = new Set<Waiter<Connection>>()
  #wake: (() => void) | undefined
  #stopped = false

  constructor(pool: Pool<Connection>, connector: Connector<Connection>, nowMs: () => number = timers.nowMs) {
    this.#pool = pool
    this.#connector = connector
    this.#nowMs = nowMs
  }

  /**
   * Leases a connection of the pool.
   * @param patienceMs how long the branch waits even in a stalled queue
   * @throws the error of connecting. If connections are scarce, only once the budget is spent or the queue has stalled.
   */
  async acquire(budgetMs: number, patienceMs = 0): Promise<Connection> {
    const sinceMs = this.#nowMs()
    try {
      if (this.#waiters.size === 0) return await this.#pool.acquire()
    } catch (error) {
      if (!this.#mayWaitAfter(error)) throw error
    }
    return new Promise((resolve, reject) => {
      this.#waiters.add({ sinceMs, budgetMs, patienceMs, resolve, reject })
      if (this.#waiters.size === 1) void this.#serve()
    })
  }

  /** Returns a connection to the pool, where the first waiter takes it. */
  release(connection: Connection): void {
    this.#pool.release(connection)
    this.#wake?.()
  }

  /** Ends the waits and stops the pool. */
  stop(): Promise<void> {
    this.#stopped = true
    this.#wake?.()
    return this.#pool.stop()
  }

  #mayWaitAfter(error: unknown): boolean {
    return !this.#stopped && this.#connector.isOutOfConnections(error)
  }

  /** Runs until the queue is empty. Nothing else removes waiters. */
  async #serve(): Promise<void> {
    let advancedMs = this.#nowMs()
    for (let [first] = this.#waiters; first; [first] = this.#waiters) {
      try {
        first.resolve(await this.#pool.acquire())
        this.#waiters.delete(first)
        advancedMs = this.#nowMs()
      } catch (error) {
        if (this.#mayWaitAfter(error) && !this.#pool.isAvailable) await this.#pause()
        for (const waiter of this.#waiters) {
          const stalledMs = Math.max(waiter.sinceMs, advancedMs) + maxStallMs
          const untilMs = Math.min(
            waiter.sinceMs + waiter.budgetMs,
            Math.max(stalledMs, waiter.sinceMs + waiter.patienceMs),
          )
          if (this.#mayWaitAfter(error) && this.#nowMs() < untilMs) continue
          this.#waiters.delete(waiter)
          waiter.reject(error)
        }
      }
    }
  }

  async #pause(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = timers.setTimeout(() => resolve(), retryMs)
    this.#wake = resolve
    await promise
    timers.clearTimeout(timer)
  }
}

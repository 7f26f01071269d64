import { AsyncLocalStorage } from 'node:async_hooks'
import type { EventEmitter } from 'node:events'

/** A client of `pg` or of `mysql2` with callbacks. */
interface DriverClient {
  query(text: string, callback: () => void): unknown
}

/** The tenant for which the running code works. */
export const tenant: AsyncLocalStorage<string> = new AsyncLocalStorage()

/** Sets the current tenant on a connection at each checkout, as services with row-level security do. */
export class TenantHooks {
  readonly #isPostgres: boolean
  readonly #pools: EventEmitter[] = []
  #isEnabled = false

  constructor(isPostgres: boolean) {
    this.#isPostgres = isPostgres
  }

  /** The hook for libraries that await it. */
  readonly setTenant = async (client: unknown): Promise<void> => {
    const name = tenant.getStore()
    if (!this.#isEnabled || name === undefined) return
    const text = this.#isPostgres ? `select set_config('app.tenant', '${name}', false)` : `set @tenant = '${name}'`
    await new Promise<void>((resolve) => (client as DriverClient).query(text, () => resolve()))
  }

  readonly #onAcquire = (client: unknown): void => void this.setTenant(client)

  /** Uses the event `acquire` of a driver's pool as the hook. */
  listenTo<Pool extends EventEmitter>(pool: Pool): Pool {
    this.#pools.push(pool)
    return pool
  }

  /** Programs without hooks run without listeners, because Verdict may take a shorter path then. */
  enable(isEnabled: boolean): void {
    this.#isEnabled = isEnabled
    for (const pool of this.#pools) {
      pool.off('acquire', this.#onAcquire)
      if (isEnabled) pool.on('acquire', this.#onAcquire)
    }
  }
}

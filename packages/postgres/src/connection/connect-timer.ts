import { timers } from '@verdict/runtime'
import type pg from 'pg'

export const connectTimeoutMs = 5_000 // a slower server counts as down, and the caller can retry
const passwordTimeoutMs = 30_000 // half of the time that a server waits for a login by default

/** Connects within the limits of `ConnectTimer`. */
export async function connectInTime(client: pg.Client): Promise<void> {
  const timer = new ConnectTimer(client)
  try {
    await client.connect()
  } catch (error) {
    throw timer.isLate ? new Error(`it did not answer within ${connectTimeoutMs} ms (a fixed time limit)`) : error
  } finally {
    timer.stop()
  }
}

/**
 * Ends a connection that takes too long to open. The time of the service's password function has its own limit, because
 * the server is not to blame for it.
 */
export class ConnectTimer {
  /** Whether the server has taken too long. */
  isLate = false
  readonly #client: pg.Client
  #timer: ReturnType<typeof timers.setTimeout> | undefined
  #isStopped = false

  constructor(client: pg.Client) {
    this.#client = client
    this.#waitForServer()
    const password: unknown = client.password
    if (typeof password !== 'function') return
    const timed = (...call: readonly unknown[]): Promise<unknown> =>
      this.#waitForPassword(async () => await Reflect.apply(password, client, call))
    Object.assign(client, { password: timed })
  }

  stop(): void {
    this.#isStopped = true
    if (this.#timer !== undefined) timers.clearTimeout(this.#timer)
  }

  #waitForServer(): void {
    this.#restart(connectTimeoutMs, () => {
      this.isLate = true
      this.#client.connection.stream.destroy()
    })
  }

  #waitForPassword(compute: () => Promise<unknown>): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const message = `the password function did not return within ${passwordTimeoutMs} ms (a fixed time limit)`
      this.#restart(passwordTimeoutMs, () => reject(new Error(message)))
      compute()
        .finally(() => this.#waitForServer())
        .then(resolve, reject)
    })
  }

  #restart(ms: number, expire: () => void): void {
    if (this.#timer !== undefined) timers.clearTimeout(this.#timer)
    if (!this.#isStopped) this.#timer = timers.setTimeout(expire, ms)
  }
}

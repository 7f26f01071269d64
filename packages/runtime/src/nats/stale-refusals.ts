import { Empty, errors, type NatsConnection } from '@nats-io/transport-node'
import { processClock, withTimeLimit } from '../time-limit.ts'
import { nowMs, setImmediate, setTimeout } from '../timers.ts'
import { noRespondersHeaders } from './permission-check.ts'

/** Least time between two checks, and so between two reconnects. It is also the time limit of a check. */
const pauseMs = 5_000

/** Most subjects of one check, because the server logs each refusal. */
const maxSubjects = 100

/**
 * Replaces a connection on which the server refuses a subject that it permits on a new one. Before 2.9.21, nats-server
 * can refuse a publish during a reload, and caches that result for the connection. A reconnect loses messages, so a
 * second connection first shows whether it would help.
 */
export class StaleRefusals {
  readonly #connection: NatsConnection
  readonly #connectAgain: () => Promise<NatsConnection>
  readonly #refused = new Set<string>()
  #isPlanned = false
  #nextAtMs = 0

  constructor(connection: NatsConnection, connectAgain: () => Promise<NatsConnection>) {
    this.#connection = connection
    this.#connectAgain = connectAgain
  }

  /** Notes that the server has refused a publish, and plans a check. */
  note(subject: string): void {
    if (this.#refused.size < maxSubjects) this.#refused.add(subject)
    if (this.#isPlanned || !this.#connection.info?.headers) return
    this.#isPlanned = true
    const check = async (): Promise<void> => {
      await this.#check().catch(() => {}) // a connection has failed, and the next refusal leads to another check
      this.#nextAtMs = nowMs() + pauseMs
      this.#isPlanned = false
    }
    setTimeout(() => void check(), Math.max(0, this.#nextAtMs - nowMs())).unref()
  }

  async #check(): Promise<void> {
    if (this.#connection.isClosed()) return
    const second = await this.#connectAgain()
    const permitted = new Set(this.#refused)
    void (async () => {
      for await (const status of second.status())
        if (status.type === 'error' && status.error instanceof errors.PermissionViolationError)
          permitted.delete(status.error.subject)
    })()
    const isAnswered = await publishTests(second, permitted).finally(() => void second.close())
    this.#refused.clear()
    // The permission may have been granted just now, in which case the first connection has it too.
    if (!isAnswered || !(await publishTests(this.#connection, permitted))) return
    if ([...permitted].some((subject) => this.#refused.has(subject))) await this.#connection.reconnect()
  }
}

/** Publishes messages that buses ignore, and waits for any refusals. Returns whether the server has answered. */
async function publishTests(connection: NatsConnection, subjects: ReadonlySet<string>): Promise<boolean> {
  for (const subject of subjects) connection.publish(subject, Empty, { headers: noRespondersHeaders })
  const isAnswered = await withTimeLimit(processClock, pauseMs, () => connection.flush().then(() => true))
  await new Promise((resolve) => setImmediate(resolve)) // a refusal is emitted in the turn of the confirmation
  return isAnswered === true
}

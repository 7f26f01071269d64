import type { SnapshotFacts } from '@verdict/participant'
import { groupOf, type ParticipantName } from '@verdict/protocol'
import type { Clock, Timer } from '@verdict/runtime'
import { SimulatedSqlError, sqlStates } from './sql-error.ts'
import type { SimulatedValue, Tables } from './tables.ts'

/**
 * The gate of one participant: a lock that one-phase commits share, and that a snapshot holds alone. Requests are
 * granted in order.
 */
export class Gate {
  /** The holders, followed by the requests that wait. */
  readonly #requests = new Map<object, { readonly isShared: boolean; readonly grant?: () => void }>()

  /** Returns undefined if the lock is granted at once. */
  acquire(owner: object, isShared: boolean): Promise<void> | undefined {
    const isFree = [...this.#requests.values()].every((other) => isShared && other.isShared)
    const granted = isFree ? undefined : Promise.withResolvers<void>()
    this.#requests.set(owner, { isShared, ...(granted && { grant: granted.resolve }) })
    return granted?.promise
  }

  /** Releases the lock, or ends the wait for it. Idempotent. */
  release(owner: object): void {
    this.#requests.get(owner)?.grant?.()
    this.#requests.delete(owner)
    for (const [at, { isShared, grant }] of [...this.#requests.values()].entries()) {
      if (at === 0 || isShared) grant?.()
      if (!isShared) return
    }
  }
}

/**
 * The state of a snapshot in a session of the server. The server's clock opens the gate, so it opens even if the
 * instance hangs.
 */
export class SessionSnapshot {
  /** The values at the pin. */
  values: ReadonlyMap<string, SimulatedValue> | undefined
  readonly #participant: ParticipantName
  readonly #tables: Tables
  readonly #gate: Gate
  readonly #clock: Clock
  #facts: SnapshotFacts | undefined
  #withinMs = 0
  /** Set from the start of `close` until the gate opens. */
  #timer: Timer | undefined

  constructor(participant: ParticipantName, tables: Tables, gate: Gate, clock: Clock) {
    this.#participant = participant
    this.#tables = tables
    this.#gate = gate
    this.#clock = clock
  }

  async close(withinMs: number): Promise<void> {
    this.#withinMs = withinMs
    this.#timer = this.#clock.after(withinMs, () => this.openGate())
    await this.#gate.acquire(this, false)
    this.#keepClosed()
  }

  pin(): void {
    this.#keepClosed()
    const { values, rows, applied } = this.#tables
    const own = [...rows.values()].filter((row) => row.participant === this.#participant && row.state === 'committed')
    this.values = new Map(values)
    this.#facts = { groups: [...new Set(own.map(({ id }) => groupOf(id)))], marks: { position: `${applied}` } }
  }

  reopen(): SnapshotFacts {
    this.#keepClosed()
    this.openGate()
    if (this.#facts === undefined) throw new Error('broken invariant: the gate is reopened before the pin')
    return this.#facts
  }

  /** Idempotent. */
  openGate(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#gate.release(this)
  }

  /** Starts the time limit again, and throws if the gate has opened. */
  #keepClosed(): void {
    if (this.#timer === undefined)
      throw new SimulatedSqlError(sqlStates.lockNotAvailable, `the gate has timed out after ${this.#withinMs} ms`)
    this.#timer.cancel()
    this.#timer = this.#clock.after(this.#withinMs, () => this.openGate())
  }
}

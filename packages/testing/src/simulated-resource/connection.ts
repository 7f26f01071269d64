import type { TransactionId } from '@verdict/protocol'
import type { Clock, Random } from '@verdict/runtime'
import type { Backend } from './backend.ts'
import { type DatabaseFaults, draw, soon } from './faults.ts'
import { ConnectionLostError } from './sql-error.ts'

export interface ConnectionOptions {
  /** Clock of the simulated world, for the network and the server's session: they outlive the instance. */
  readonly clock: Clock
  /** Clock of the instance: its timers, and so its replies, end with its process. */
  readonly instanceClock: Clock
  readonly random: Random
  readonly faults: () => DatabaseFaults
  readonly backend: Backend
  readonly onEnd: () => void
}

export type Statement<T> = (backend: Backend) => Promise<T> | T

/**
 * What happens to a request: it never arrives, it arrives after the connection broke, its reply is lost, or it is
 * answered.
 */
type Delivery = 'lost' | 'late' | 'unanswered' | 'answered'

/**
 * An unreliable connection between an instance and the database. Once it breaks, it stays broken. The session at the
 * server notices later, and completes its current statement.
 */
export class Connection {
  readonly #options: ConnectionOptions
  /** Functions that reject the requests without a reply, and when these were sent. */
  readonly #waiting = new Map<() => void, number>()
  /** What is about to happen at the server, earliest first. */
  readonly #planned: { readonly dueMs: number; readonly run: () => void }[] = []
  #isBroken = false
  #lastArrivalMs = 0
  #promotedTo: TransactionId | undefined

  constructor(options: ConnectionOptions) {
    this.#options = options
  }

  /**
   * Runs a statement in the session and returns its result.
   * @throws ConnectionLostError if the connection is broken, or breaks before the reply
   */
  request<T>(statement: Statement<T>): Promise<T> {
    return this.#send(statement, this.#chooseDelivery())
  }

  /** As `request`, for PREPARE and COMMIT, whose lost replies leave the branch in doubt. */
  requestEnd<T>(fault: 'uncertainPrepare' | 'uncertainCommit', statement: Statement<T>): Promise<T> {
    const { random, faults } = this.#options
    const uncertain = faults()[fault]
    const draw = random.fraction()
    if (draw < uncertain) return this.#send(statement, draw < uncertain / 2 ? 'late' : 'unanswered')
    return this.#send(statement, this.#chooseDelivery())
  }

  /** Reports the session's locks and waits under another id. That takes no request, as with a real server. */
  rename(id: TransactionId): void {
    this.#promotedTo = id
    this.#options.backend.rename(id)
  }

  /** The id that `rename` has set. */
  get promotedTo(): TransactionId | undefined {
    return this.#promotedTo
  }

  /** Whether a request has been without a reply for at least this long. */
  hasRunFor(durationMs: number): boolean {
    const [sentAtMs] = this.#waiting.values()
    return sentAtMs !== undefined && this.#options.clock.nowMs() - sentAtMs >= durationMs
  }

  /** Cancels the statement that is running, if there is one. Its transaction can then only be rolled back. */
  cancel(): void {
    if (this.#waiting.size > 0) this.#arrive(() => this.#options.backend.cancel())
  }

  /** Closes the connection: the session rolls back its open transaction. */
  close(): void {
    if (this.#isBroken) return
    this.#isBroken = true
    this.#fail()
    this.#arrive(() => this.#end())
  }

  /** Breaks the connection. The session notices after `afterMs` at the earliest. Idempotent. */
  break(afterMs = 0): void {
    if (this.#isBroken) return
    this.#isBroken = true
    this.#fail()
    const { clock, random, faults } = this.#options
    this.#plan(clock.nowMs(), afterMs + draw(random, faults().noticeMs), () => this.#end())
  }

  #fail(): void {
    for (const lost of this.#waiting.keys()) soon(this.#options.instanceClock, this.#latencyMs(), lost)
    this.#waiting.clear()
  }

  #end(): void {
    this.#options.backend.run((backend) => backend.rollback()).catch(() => {})
    this.#options.onEnd()
  }

  #answer(lost: () => void, deliver: () => void): void {
    if (this.#isBroken) return
    soon(this.#options.instanceClock, this.#latencyMs(), () => {
      if (this.#waiting.delete(lost)) deliver()
    })
  }

  #chooseDelivery(): Delivery {
    const { loseRequest, delayRequest, loseAnswer } = this.#options.faults()
    const draw = this.#options.random.fraction()
    if (draw < loseRequest) return 'lost'
    if (draw < loseRequest + delayRequest) return 'late'
    return draw < loseRequest + delayRequest + loseAnswer ? 'unanswered' : 'answered'
  }

  #send<T>(statement: Statement<T>, delivery: Delivery): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const lost = (): void => reject(new ConnectionLostError())
    if (this.#isBroken) {
      lost()
      return promise
    }
    this.#waiting.set(lost, this.#options.clock.nowMs())
    if (delivery === 'lost') this.break()
    else if (delivery === 'late') this.#carryOutLate(statement)
    else {
      const end = (deliver: () => void): void => (delivery === 'answered' ? this.#answer(lost, deliver) : this.break())
      this.#arrive(() => {
        this.#options.backend.run(statement).then(
          (value) => end(() => resolve(value)),
          (error) => end(() => reject(error)),
        )
      })
    }
    return promise
  }

  #carryOutLate(statement: Statement<unknown>): void {
    const { clock, random, faults, backend } = this.#options
    const lateMs = draw(random, faults().noticeMs)
    this.#plan(clock.nowMs(), lateMs, () => void backend.run(statement).catch(() => {}))
    this.break(lateMs)
  }

  /** Delivers a message to the server. Messages arrive in the order in which they were sent. */
  #arrive(run: () => void): void {
    const nowMs = this.#options.clock.nowMs()
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, nowMs + this.#latencyMs())
    this.#plan(nowMs, this.#lastArrivalMs - nowMs, run)
  }

  /**
   * Runs an event at the server after a delay. Node's timers of different durations can fire out of order when the
   * event loop has stalled, so each timer first runs the events that were due before its own. Otherwise the session
   * could end before a statement that it must complete.
   */
  #plan(nowMs: number, delayMs: number, run: () => void): void {
    const planned = this.#planned
    const event = { dueMs: nowMs + delayMs, run }
    planned.splice(planned.findLastIndex(({ dueMs }) => dueMs <= event.dueMs) + 1, 0, event)
    soon(this.#options.clock, delayMs, () => {
      for (const due of planned.splice(0, planned.indexOf(event) + 1)) due.run()
    })
  }

  #latencyMs(): number {
    return draw(this.#options.random, this.#options.faults().latencyMs)
  }
}

import type { OperationMoment, OperationRun, Tap } from '../../packages/testing/src/crash-kit/operation-run.ts'

/** A moment in a branch at which the instance can crash. */
export type CrashMoment =
  | OperationMoment
  | 'ending-read-only'
  | 'ended-read-only'
  | 'preparing'
  | 'durable'
  | 'committing'
  | 'committed'
  | 'ending'
  | 'ended'
  /** Before and after the COMMIT of a deferred call. */
  | 'committing-job'
  | 'committed-job'
  /** The local transaction of a deferred call has become a branch. */
  | 'promoted'

/** What happens in one process of the service. */
export interface Plan {
  /** The instance is held at this moment until it is released. */
  readonly hold?: CrashMoment
  /** Ignores that moment until the operation has been called. */
  readonly awaitsRun?: true
  /** The statement, from 1, that fails instead of running. */
  readonly fail?: number
}

/** Observes one instance, holds it as planned, and cuts it off from its store after a crash. */
export class Probe implements Tap {
  readonly plan: Plan
  readonly fail: number | undefined
  readonly runs: OperationRun[] = []
  #isHeld = false
  #isReleased = false
  #isDead = false
  readonly #reached = Promise.withResolvers<'held'>()
  readonly #released = Promise.withResolvers<void>()

  constructor(plan: Plan) {
    this.plan = plan
    this.fail = plan.fail
  }

  /** Resolves when the instance has reached the planned moment. */
  get held(): Promise<'held'> {
    return this.#isReleased ? new Promise<never>(() => undefined) : this.#reached.promise
  }

  get isDead(): boolean {
    return this.#isDead
  }

  /** Whether the instance has reached the planned moment; true if none is planned. */
  get isReached(): boolean {
    return this.#isHeld || this.plan.hold === undefined
  }

  /** Called at each moment. Waits for `release` the first time that the planned one is reached. */
  async reach(moment: CrashMoment): Promise<void> {
    if (this.plan.hold !== moment || this.#isHeld || (this.plan.awaitsRun && this.runs.length === 0)) return
    this.#isHeld = true
    this.#reached.resolve('held')
    await this.#released.promise
  }

  watches(): boolean {
    return true
  }

  /** The scripted client refuses calls itself. */
  refuse(): undefined {}

  release(): void {
    this.#isReleased = true
    this.#released.resolve()
  }

  die(): void {
    this.#isDead = true
  }

  /** Sends a request to the store. After a crash nothing is sent, and no reply arrives. */
  request<T>(send: () => Promise<T>): Promise<T> {
    return this.#isDead ? new Promise<never>(() => undefined) : send()
  }
}

import { statementMethods, surroundingWork } from '@verdict/participant/internal'
import type { TransactionId } from '@verdict/protocol'
import { intercept, interceptCheckouts } from './pool-methods.ts'
import { type Read, readOf } from './pool-probes.ts'

/** The statements that one transaction has sent to the pool. */
interface Statements {
  unanswered: number
  /** How many of the unanswered ones have reached the driver, at most. */
  atDriver: number
  mayHoldLocks: boolean
  /** For how many polls in a row the wrapper has kept all of them from the driver. */
  queuedPolls: number
}

/** A wait is counted in polls, so that a process that stalls does not look like a queue. */
const minQueuedPolls = 25

/** How many reads are kept. The latest are the most likely to follow a write. */
const maxReads = 50

/** Observes what transactions send through the wrappers of one pool, while the runs of a scene are under way. */
export class PoolWatch implements Disposable {
  readonly pool: object
  readonly #transactions = new Map<TransactionId, Statements>()
  readonly #interceptions: readonly (Disposable | undefined)[]
  /** The methods through which transactions have sent statements. */
  readonly usedMethods: Set<string> = new Set()
  reads: readonly Read[] = []
  /** A lock timeout that occurred while the wrapper kept another transaction waiting. */
  timeoutBehindQueue: unknown

  constructor(pool: object) {
    this.pool = pool
    this.#interceptions = [
      ...statementMethods.map((name) => intercept(pool, name, (call, proceed) => this.#observe(name, call, proceed))),
      interceptCheckouts(pool, (_, proceed) => {
        const own = this.#ofCaller()
        if (own) Object.assign(own, { atDriver: Math.min(own.atDriver + 1, own.unanswered), mayHoldLocks: true })
        return proceed()
      }),
    ]
  }

  poll(): void {
    for (const own of this.#transactions.values())
      own.queuedPolls = own.mayHoldLocks && own.unanswered > 0 && own.atDriver === 0 ? own.queuedPolls + 1 : 0
  }

  [Symbol.dispose](): void {
    for (const interception of this.#interceptions) interception?.[Symbol.dispose]()
  }

  #observe(method: string, call: readonly unknown[], proceed: () => unknown): unknown {
    const own = this.#ofCaller()
    if (own === undefined || typeof call.at(-1) === 'function') return proceed()
    const end = (): void => {
      own.unanswered -= 1
      own.atDriver = Math.min(own.atDriver, own.unanswered)
    }
    own.unanswered += 1
    let result: unknown
    try {
      result = proceed()
    } finally {
      if (!(result instanceof Promise)) end()
    }
    if (!(result instanceof Promise)) return result
    this.usedMethods.add(method)
    // The `then` of a branch's promise would record that the application has handled a failure.
    void Promise.prototype.then.call(
      result,
      (answer: unknown) => {
        end()
        const read = readOf(method, call, answer)
        if (read) this.reads = [...this.reads, read].slice(-maxReads)
      },
      (error: unknown) => {
        end()
        const others = [...this.#transactions.values()].filter((other) => other !== own)
        if (isLockTimeout(error) && others.some(({ queuedPolls }) => queuedPolls >= minQueuedPolls))
          this.timeoutBehindQueue ??= error
      },
    )
    return result
  }

  #ofCaller(): Statements | undefined {
    const work = surroundingWork()
    if (work === undefined || work.isLate) return undefined
    return this.#transactions.getOrInsertComputed(work.id, () => ({
      unanswered: 0,
      atDriver: 0,
      mayHoldLocks: false,
      queuedPolls: 0,
    }))
  }
}

/** PostgreSQL has the same code for NOWAIT, which it reports from another routine. */
function isLockTimeout(error: unknown): boolean {
  const { code, routine }: Readonly<Record<string, unknown>> = Object(error)
  return code === 'ER_LOCK_WAIT_TIMEOUT' || (code === '55P03' && routine === 'ProcessInterrupts')
}

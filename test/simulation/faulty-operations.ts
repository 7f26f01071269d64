import { type DeferredCallContext, type DeferringContext, operation, Refusal } from '@verdict/participant'
import type { OperationContract } from '@verdict/protocol'
import type { SimulatedSession } from '@verdict/testing'
import { z } from 'zod'

/** The deferred operations whose jobs fail, each in its own way. */
export const faultyOperations = ['hang', 'hangToo', 'throw', 'refuseForNow', 'spoilCommit', 'rejectInput'] as const

/** An operation that no instance has. Its jobs wait forever. */
export const removedOperation = 'removed'

/** A deferred operation that always succeeds immediately. */
export const healthyOperation = 'ping'

/** How many attempts of one job fail. With more, the backoff would outlast the history. */
const maxFailures = 2

const input = z.object({ job: z.string() })

interface AnyBank {
  readonly name: string
  readonly operations: Readonly<Record<string, OperationContract<z.infer<typeof input>, void>>>
}

/**
 * Decides which attempts of the faulty operations fail. It stands for other systems, so it outlives the instances of a
 * bank.
 */
export class Outage {
  /** Once this is set, every attempt succeeds. */
  isOver = false
  readonly #failures = new Map<string, number>()

  /** Returns whether this attempt of a job fails. */
  strikes(job: string): boolean {
    const failures = this.#failures.get(job) ?? 0
    this.#failures.set(job, failures + 1)
    return !this.isOver && failures < maxFailures
  }
}

/** Defines the faulty operations, the healthy one, and `enqueue`, which defers jobs of any operation. */
export function defineFaultyOperations(outage: Outage) {
  const failing = (fail: (context: SimulatedSession & DeferredCallContext) => unknown) =>
    operation({
      input,
      async run({ job }, context: SimulatedSession & DeferredCallContext) {
        if (outage.strikes(job)) await fail(context)
      },
    })
  return {
    [healthyOperation]: operation({ input, run(_input, _context: SimulatedSession) {} }),
    // This handler ignores its signal, and the next one rejects when its signal is aborted.
    hang: failing(() => new Promise<never>(() => {})),
    hangToo: failing(
      ({ signal }) => new Promise<never>((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
    ),
    throw: failing(() => Promise.reject(new Error('The other system is down.'))),
    refuseForNow: failing(() => Promise.reject(new Refusal('busy', 'The other system is busy.', true))),
    // The handler catches the error of a statement and returns, so the database refuses the commit.
    spoilCommit: failing(({ table, key }) => table.add(`spoiled ${key}`, -1, { min: 0 }).catch(() => undefined)),
    // The schema has changed since the job was stored.
    rejectInput: operation({
      input: input.refine(({ job }) => !outage.strikes(job)),
      run(_input, _context: SimulatedSession) {},
    }),
    enqueue: operation({
      input: z.object({ to: z.string(), operation: z.string(), count: z.number() }),
      run({ to, operation: name, count }, { after, id }: SimulatedSession & DeferringContext & { id: string }) {
        for (let n = 1; n <= count; n += 1) after<AnyBank>(to)[name]?.({ job: `${id} ${n}` })
      },
    }),
  }
}

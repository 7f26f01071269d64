import { InDoubt, type Receipt, TransactionAborted, type Verdict } from '@verdict/client'
import { defineParticipant, type OperationContext } from '@verdict/participant'
import type { OperationContract, TransactionId } from '@verdict/protocol'
import type { Clock } from '@verdict/runtime'
import type { SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import type { SimulatedSession } from '@verdict/testing'
import type { CustomService } from '../bank.ts'
import type { ClientResult, ObservedClient } from '../clients.ts'
import { connectOwner } from '../short-path.ts'
import type { CustomWorkload } from '../system.ts'
import type { Plan, Step } from './plans.ts'

/** The positions of a plan and of one of its steps. */
type StepInput = readonly [plan: number, step: number]

interface Service {
  readonly name: string
  readonly operations: { readonly step: OperationContract<StepInput, void> }
}

/** What has become of a plan. A run whose client has died stays `running`. */
export interface Run {
  readonly plan: Plan
  readonly begunAtMs: number
  result: 'running' | 'committed' | 'in doubt'
  /** The aborts that reached the caller in spite of the retry policy. The caller then starts the transaction again. */
  readonly aborts: TransactionAborted[]
}

const budgetMs = 30_000

/**
 * How long a step waits for the step that it follows, which a fault may have prevented. It is above the lock timeout of
 * a first attempt.
 */
const maxFollowMs = 2_000

/**
 * Services whose only operation locks a row, and one client for each group that runs all plans of that group at the
 * same time.
 */
export class DeadlockWorkload implements CustomWorkload {
  readonly reportsLockWaits = true
  readonly runs = new Map<Plan, Run>()
  readonly #attempts = new Map<TransactionId, Run>()
  readonly #simulation: Simulation
  readonly #plans: readonly Plan[]
  readonly #ends = new Map<Step, PromiseWithResolvers<void>>()
  readonly #begin = Promise.withResolvers<void>()
  /** The processes that have served or connected. */
  readonly #ready = new Set<string>()

  constructor(simulation: Simulation, plans: readonly Plan[]) {
    this.#simulation = simulation
    this.#plans = plans
  }

  /** The run of which this transaction is an attempt. */
  runOf(id: TransactionId): Run | undefined {
    return this.#attempts.get(id)
  }

  isReady(process: string): boolean {
    return this.#ready.has(process)
  }

  /** Lets the clients begin. */
  begin(): void {
    this.#begin.resolve()
  }

  readonly serve: CustomService = async (name, resource, options) => {
    const { clock } = options.world
    const step = async (
      [planAt, stepAt]: StepInput,
      { table, id }: SimulatedSession & OperationContext,
    ): Promise<void> => {
      const plan = this.#plans[planAt]
      const [run, planned] = [plan && this.runs.get(plan), plan?.steps[stepAt]]
      if (run === undefined || planned === undefined) throw new Error(`${id} has no step ${planAt}/${stepAt}.`)
      this.#attempts.set(id, run)
      await this.#follow(planned, clock)
      await pause(clock, planned.beforeMs)
      try {
        await (planned.isShared ? table.get(planned.key) : table.add(planned.key, amountOf(run.plan, planned)))
      } finally {
        this.#endOf(planned).resolve()
        await pause(clock, planned.afterMs)
      }
    }
    const serving = await defineParticipant({ name, resource, operations: { step } }).serve(options)
    this.#ready.add(options.world.name)
    return serving
  }

  createClients(): readonly ObservedClient[] {
    return Array.from(
      Map.groupBy(this.#plans, ({ group }) => group),
      ([group, plans]) => {
        const process = this.#simulation.process(`teller-${group}`, async (world) => {
          const verdict = await connectOwner(this.#simulation, { world, owner: 'teller', group })
          this.#ready.add(world.name)
          await this.#begin.promise
          const left = plans.filter((plan) => !this.runs.has(plan))
          await Promise.all(left.map((plan) => this.#run(plan, verdict, world, client.results)))
          client.isDone = true
        })
        const client: ObservedClient = { process, results: [], isDone: false }
        return client
      },
    )
  }

  async #run(plan: Plan, verdict: Verdict, { clock, name }: SimulatedWorld, results: ClientResult[]): Promise<void> {
    await this.#follow(plan.steps[0], clock)
    await pause(clock, plan.delayMs + 1)
    const run: Run = { plan, begunAtMs: this.#simulation.nowMs, result: 'running', aborts: [] }
    this.runs.set(plan, run)
    const record = (id: TransactionId, outcome: ClientResult['outcome'], isApplied: boolean): void => {
      const times = { startedAtMs: run.begunAtMs, atMs: this.#simulation.nowMs }
      results.push({ client: name, id, outcome, isApplied, hazards: false, ...times })
    }
    while (run.result === 'running') {
      try {
        const { receipt } = await this.#transact(plan, verdict)
        record(receipt.id, receipt.path === 'read-only' ? 'read-only' : 'committed', receipt.applied)
        run.result = 'committed'
      } catch (error) {
        if (error instanceof InDoubt) run.result = 'in doubt'
        else if (error instanceof TransactionAborted) {
          record(error.id, error.recorded ? 'aborted' : 'refused', false)
          run.aborts.push(error)
          await pause(clock, 100)
        } else throw error
      }
    }
  }

  #transact(plan: Plan, verdict: Verdict): Promise<{ readonly receipt: Receipt }> {
    const options = { budgetMs, retry: 'contention' } as const
    const calls = plan.steps.map(({ service }, at) => ({ service, input: [this.#plans.indexOf(plan), at] as const }))
    if (plan.isOneShot) {
      const planned = calls.map(({ service, input }) => verdict.call<Service>(service).step(input))
      return verdict.submit(planned, options)
    }
    return verdict.transaction(async (tx) => {
      for (const { service, input } of calls) await tx.on<Service>(service).step(input)
    }, options)
  }

  async #follow(step: Step | undefined, clock: Clock): Promise<void> {
    if (step?.follows !== undefined) await Promise.race([this.#endOf(step.follows).promise, pause(clock, maxFollowMs)])
  }

  #endOf(step: Step): PromiseWithResolvers<void> {
    const end = this.#ends.get(step) ?? Promise.withResolvers<void>()
    this.#ends.set(step, end)
    return end
  }
}

/** The first write of a plan pays 1 to each of the others. */
function amountOf({ steps }: Plan, step: Step): number {
  const writes = steps.filter(({ isShared }) => !isShared)
  return step === writes[0] ? 1 - writes.length : 1
}

async function pause(clock: Clock, delayMs = 0): Promise<void> {
  if (delayMs > 0) await new Promise<void>((resolve) => clock.after(delayMs, resolve))
}

import { isInDoubt, isTransactionAborted } from '@verdict/client'
import { type CallContext, type DeferredCallContext, defineParticipant, refuse } from '@verdict/participant'
import { encodePayload, type OperationContract, participantName } from '@verdict/protocol'
import type { SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import type { SimulatedSession } from '@verdict/testing'
import type { CustomService } from '../bank.ts'
import { refusalCode } from '../chains/call-tree.ts'
import { post, routeTo } from '../chains/http-route.ts'
import { runRow, sharedRow, tallyRow } from '../chains/rows.ts'
import type { ObservedClient } from '../clients.ts'
import { connectOwner } from '../short-path.ts'
import { bankNames, type CustomWorkload } from '../system.ts'
import type { Ending, Planner, Step, Work } from './plan.ts'
import type { PromotionFaults } from './promotion-faults.ts'
import type { Run, WorkflowChecker } from './workflow-checker.ts'

/** The input of a called operation. */
interface Input {
  readonly name: string
  /** The number of the step's run, or 0 in the transaction of a client. */
  readonly run: number
  readonly ending?: Ending
}

interface Service {
  readonly name: string
  readonly operations: {
    readonly work: OperationContract<Input, number>
    readonly step: OperationContract<string, void>
  }
}

type Context = SimulatedSession & CallContext & Pick<DeferredCallContext, 'after'>

export interface WorkflowOptions {
  readonly workflows: number
  /** The service that has a schedule, if any. */
  readonly scheduledAt: string | undefined
}

/** How long a hanging run waits before it continues, which is longer than its attempt. */
const hangMs = 2_500

const maxPauseMs = 800

/** Services whose jobs follow a plan, and a client that begins one workflow after another. */
export class WorkflowWorkload implements CustomWorkload {
  readonly #simulation: Simulation
  readonly #planner: Planner
  readonly #checker: WorkflowChecker
  readonly #faults: PromotionFaults
  readonly #options: WorkflowOptions
  #teller: ObservedClient | undefined
  #begun = 0

  constructor(
    simulation: Simulation,
    planner: Planner,
    checker: WorkflowChecker,
    faults: PromotionFaults,
    options: WorkflowOptions,
  ) {
    this.#simulation = simulation
    this.#planner = planner
    this.#checker = checker
    this.#faults = faults
    this.#options = options
  }

  get hasBegun(): boolean {
    return this.#begun > 0
  }

  readonly serve: CustomService = (name, resource, options) => {
    const { world } = options
    const work = (input: Input, context: Context): Promise<number> => this.#runCalled(input, context)
    const step = (planned: string, context: Context & DeferredCallContext): Promise<void> =>
      this.#runStep(this.#planner.find(planned) as Step, context, world)
    const tick = (_: undefined, context: Context & DeferredCallContext): Promise<void> =>
      this.#runStep(this.#planner.scheduled(`tick@${context.dueAt?.getTime()}`, name), context, world)
    return defineParticipant({
      name,
      resource: this.#faults.disturb(resource, world),
      callers: ['teller', ...bankNames],
      operations: { work, step, tick },
      ...(name === this.#options.scheduledAt && { schedules: { tick: '* * * * *' } }),
      ...routeTo(work, 402),
    }).serve(options)
  }

  createClients(): readonly ObservedClient[] {
    const process = this.#simulation.process('teller', (world) => this.#beginWorkflows(world))
    this.#teller = { process, results: [], isDone: false }
    return [this.#teller]
  }

  async #beginWorkflows(world: SimulatedWorld): Promise<void> {
    const verdict = await connectOwner(this.#simulation, { world, owner: 'teller', group: 'main' })
    while (this.#begun < this.#options.workflows) {
      const start = this.#planner.drawStart(`w${++this.#begun}`)
      this.#checker.onStart(start)
      try {
        await verdict.transaction((tx) => tx.on<Service>(start.at).work({ name: start.name, run: 0 }), {
          budgetMs: 1_500,
        })
      } catch (error) {
        if (!isTransactionAborted(error) && !isInDoubt(error)) throw error
      }
      await sleep(world, world.random.between(0, maxPauseMs))
    }
    if (this.#teller !== undefined) this.#teller.isDone = true
  }

  async #runCalled({ name, run, ending }: Input, context: Context): Promise<number> {
    const work = this.#planner.find(name)
    await perform(work, run, context, (call) => send(call, { name: call.name, run }, context))
    if (ending === 'callee fails') throw new Error('The called service has failed.')
    if (ending === 'callee refuses') throw refuse(refusalCode)
    return 0
  }

  async #runStep(step: Step, context: Context & DeferredCallContext, world: SimulatedWorld): Promise<void> {
    const run = this.#checker.onRun(step, context.key, context.refusal)
    let hasFailedCall = false
    await perform(step, run.number, context, async (call) => {
      const isLast = call === step.calls.at(-1)
      if (isLast && run.ending === 'hangs') await sleep(world, hangMs)
      try {
        await send(call, { name: call.name, run: run.number, ...(isLast && { ending: run.ending }) }, context)
      } catch (error) {
        hasFailedCall = true
        this.#handleError(run, call, error)
      }
    })
    if (run.ending === 'hangs' && step.calls.length === 0) await sleep(world, hangMs)
    if (run.ending === 'throws') throw new Error('The step has failed.')
    if (run.ending === 'refuses') throw refuse(refusalCode)
    if (!hasFailedCall && run.ending === 'returns') this.#checker.onReturn(run)
  }

  #handleError({ step, ending }: Run, call: Work, error: unknown): void {
    // A status is no refusal, unless the operation turns it into one.
    if (call.isHttp && ending === 'callee refuses') throw refuse(refusalCode)
    if (step.onError === 'rethrows' || Object(error).code === refusalCode) throw error
    if (step.onError === 'ignores') {
      this.#checker.reach('step ignores a failed call')
      return
    }
    this.#checker.reach('step refuses because of an outage')
    throw refuse('outage')
  }
}

async function perform(work: Work, run: number, context: Context, call: (work: Work) => Promise<unknown>) {
  const { table, after } = context
  const write = async (): Promise<void> => {
    await table.add(tallyRow(work.name), 1)
    if (run > 0) await table.add(runRow(run), 1)
  }
  if (work.usesSharedRow) await table.add(sharedRow, 1)
  if (work.writes === 'first') await write()
  if (work.isParallel) await Promise.all(work.calls.map(call))
  else for (const one of work.calls) await call(one)
  if (work.writes === 'last') await write()
  for (const { name, at, compensation } of work.next) {
    const otherwise = compensation && {
      participant: participantName(compensation.at),
      operation: { name: 'step', args: encodePayload(compensation.name, 'A compensation') },
    }
    after<Service>(at, { ...(otherwise && { otherwise }) }).step(name)
  }
}

function send({ at, isHttp }: Work, input: Input, { on }: Context): Promise<number> {
  return isHttp ? post(at, input) : on<Service>(at).work(input)
}

function sleep({ clock }: SimulatedWorld, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve))
}

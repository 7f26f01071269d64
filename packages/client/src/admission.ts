import type { TransactionId } from '@verdict/protocol'
import { addAbout } from './core/errors.ts'
import type { Plan } from './core/options.ts'
import type { Receipt } from './core/receipt.ts'
import { currentRoute } from './health/current-route.ts'
import type { Lifetime } from './lifetime.ts'
import { refusalError, refusalReason, reportOverload } from './queue/refusal.ts'
import type { Target } from './queue/transaction-queue.ts'
import type { ClientContext, Group } from './requests/group.ts'
import { runWithRetries } from './retry.ts'

/** Options of a transaction, checked before anything is sent. */
export type CheckedOptions = Omit<Plan, 'id' | 'hasKeptId' | 'route' | 'lane'> & {
  readonly keptId: TransactionId | undefined
}

type Arrival = CheckedOptions & Pick<Plan, 'route' | 'lane'>

/** Admits or refuses an arriving transaction, and runs its attempts. `queue/DESIGN.md` lists the limits on its way. */
export class Admission {
  readonly #context: ClientContext
  readonly #group: Group
  readonly #lifetime: Lifetime

  constructor(context: ClientContext, group: Group, lifetime: Lifetime) {
    this.#context = context
    this.#group = group
    this.#lifetime = lifetime
  }

  /** @param code tells apart the kinds of transaction within one route, or without any */
  begin<T extends { readonly receipt: Receipt }>(
    checked: CheckedOptions,
    code: string,
    run: (plan: Plan) => Promise<T>,
  ): Promise<T> {
    const route = currentRoute()
    const arrival = Object.assign(checked, { route, lane: `${route} ${code}` })
    const hopeless = this.#lifetime.isClosing ? undefined : this.#context.queue.hopelessTarget(arrival)
    if (hopeless !== undefined) return this.#refuse(arrival, hopeless)
    return this.#lifetime.track(async () => this.#attempt(await this.#plan(arrival), run))
  }

  /** Refuses a transaction on arrival. It gets no span, because an overloaded service has no time to spare. */
  async #refuse(arrival: Arrival, target: Target): Promise<never> {
    const { keptId, about, route } = arrival
    await this.#lifetime.nextTurn()
    const plan = { id: keptId ?? this.#group.newId('once'), hasKeptId: keptId !== undefined }
    const error = refusalError(plan, refusalReason(target, arrival))
    reportOverload(this.#context, route)
    this.#context.instrumentation.metrics.threw(error)
    this.#context.activity?.threw(error, about, { durationMs: 0, route })
    if (about !== undefined) addAbout(error, about)
    throw error
  }

  async #plan({ keptId, ...checked }: Arrival): Promise<Plan> {
    const turn = this.#context.queue.pace(this.#lifetime.runningCount)
    if (turn !== undefined) await turn
    if (keptId !== undefined) return { ...checked, id: keptId, hasKeptId: true, called: new Set() }
    await this.#group.refreshEpoch()
    return { ...checked, id: this.#group.newId('once'), hasKeptId: false, called: new Set() }
  }

  /**
   * Runs a transaction, and retries it according to the retry policy. Each retry gets a new id and the remaining
   * budget.
   */
  async #attempt<T extends { readonly receipt: Receipt }>(plan: Plan, run: (plan: Plan) => Promise<T>): Promise<T> {
    const { retry: policy, begunAtMs, budgetMs, signal, hasKeptId, about, route } = plan
    const attempts = { policy, endsAtMs: begunAtMs + budgetMs, signal, hasKeptId }
    const { world, activity, instrumentation } = this.#context
    try {
      const done = await runWithRetries(world, attempts, async (attemptsMade, hasDeadlocked) => {
        if (attemptsMade === 0) return await run(plan)
        await this.#group.refreshEpoch()
        return await run({ ...plan, id: this.#group.newId('once'), ordered: plan.ordered || hasDeadlocked })
      })
      if (plan.isLookup?.()) return done
      instrumentation.metrics.committed(done.receipt)
      instrumentation.metrics.returned(done.receipt.applied, plan.wait)
      activity?.committed(done.receipt, world.clock.nowMs() - begunAtMs, about, route)
      return done
    } catch (error) {
      instrumentation.metrics.threw(error)
      activity?.threw(error, about, { durationMs: world.clock.nowMs() - begunAtMs, route, participants: plan.called })
      if (about !== undefined) addAbout(error, about)
      throw error
    }
  }
}

import { Simulation } from '@verdict/runtime/simulated'
import { describePayload } from '../describe-payload.ts'
import { type History, type HistoryOptions, rest, restWithinMs } from '../history.ts'
import { Invariants } from '../invariants.ts'
import { clearLeftovers } from '../leftovers.ts'
import { Nemesis } from '../nemesis.ts'
import { bankNames, System } from '../system.ts'
import { Planner } from './plan.ts'
import { faultStates, PromotionFaults } from './promotion-faults.ts'
import { checkedStates, WorkflowChecker } from './workflow-checker.ts'
import { drawWorkflowConfig } from './workflow-config.ts'
import { WorkflowWorkload } from './workflow-workload.ts'

export const workflowStates: readonly string[] = [...checkedStates, ...faultStates]

/** The clocks of the services are ahead by this, so that the first minute of a schedule ends during the faults. */
const wallOffsetMs = 57_000

/** How long an idle system runs on, so that late messages arrive and hanging runs continue. */
const afterglowMs = 3_000

/**
 * Runs chains of deferred calls, compensations and scheduled calls that call other services (rule R43). Checks the
 * invariants of all histories, and those of `WorkflowChecker`.
 * @throws SimulationError or Error, with the seed
 */
export async function runWorkflowHistory(seed: number, options: HistoryOptions = {}): Promise<History> {
  clearLeftovers()
  const trace = { describe: describePayload, ...(options.print && { print: options.print }) }
  const simulation = new Simulation({ seed, trace })
  const { random } = simulation
  const config = drawWorkflowConfig(random.fork('workflows'), options.given)
  const { size, rates } = config
  const planner = new Planner(random.fork('plans'), config.mix, bankNames.slice(0, size.banks))
  const checker = new WorkflowChecker(config.isUndisturbed)
  const faults = new PromotionFaults(random.fork('promotions'), rates.faultAtPromotion, (state) => checker.reach(state))
  const workload = new WorkflowWorkload(simulation, planner, checker, faults, config.workload)
  const system = new System(simulation, size, workload, config.roles)
  checker.banks = system.banks
  for (const { name, instances } of system.banks)
    for (const process of [...instances, simulation.processes.get(`database-${name}`)])
      process?.setWallOffset(wallOffsetMs)
  const invariants = new Invariants(system)
  simulation.afterEachStep(() => {
    checker.step()
    invariants.step()
  })
  const nemesis = new Nemesis(system, rates)
  options.observe?.(system)
  system.start()
  await simulation.runUntil(() => workload.hasBegun, { withinMs: restWithinMs })
  nemesis.start()
  faults.start(system, nemesis)
  await simulation.run({ untilMs: simulation.nowMs + config.faultPeriodMs })
  nemesis.stop()
  const leftovers = (): string[] => invariants.leftovers()
  const isAtRest = (): boolean => system.clients.every(({ isDone }) => isDone) && leftovers().length === 0
  await rest(simulation, isAtRest, restWithinMs, leftovers)
  await simulation.run({ untilMs: simulation.nowMs + afterglowMs })
  await rest(simulation, () => isAtRest() && invariants.replicasAgree(), restWithinMs, leftovers)
  // As a check of a step, a failure is reported with the seed and the last events.
  simulation.afterEachStep(() => {
    checker.atRest()
    invariants.atRest()
  })
  await simulation.runUntil(() => true, { withinMs: 0 })
  return {
    seed,
    ...invariants.counts,
    clientResults: 0,
    faults: nemesis.injected,
    orders: {},
    reached: checker.reached,
    virtualMs: simulation.nowMs,
    traceHash: simulation.trace.hash,
  }
}

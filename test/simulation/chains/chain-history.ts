import { Simulation } from '@verdict/runtime/simulated'
import { describePayload } from '../describe-payload.ts'
import { type History, type HistoryOptions, rest, restWithinMs } from '../history.ts'
import { withCommonValues } from '../history-config.ts'
import { Invariants } from '../invariants.ts'
import { clearLeftovers } from '../leftovers.ts'
import { Nemesis } from '../nemesis.ts'
import { System } from '../system.ts'
import { ChainChecker, releasedWithinMs } from './chain-checker.ts'
import { drawChainConfig, drawHttpConfig, drawRefusalConfig } from './chain-config.ts'
import { ChainCoverage } from './chain-coverage.ts'
import { ChainWorkload } from './chain-workload.ts'
import { injectDelegationFaults, lateMs } from './delegation-faults.ts'
import { HttpCoverage } from './http-coverage.ts'
import { injectHttpFaults } from './http-faults.ts'
import { RefusalCoverage } from './refusal-coverage.ts'

/** How long an idle system runs on, so that late messages arrive and the checks that follow an abort run. */
const afterglowMs = Math.max(lateMs[1], releasedWithinMs)

/** Runs a history of call trees in which most calls are HTTP requests. */
export function runHttpHistory(seed: number, options: HistoryOptions = {}): Promise<History> {
  return runChainHistory(seed, { ...options, kind: 'http' })
}

/** Runs a history of call trees whose callers survive refusals. */
export function runRefusalHistory(seed: number, options: HistoryOptions = {}): Promise<History> {
  return runChainHistory(seed, { ...options, kind: 'refusals' })
}

const kinds = {
  chains: { drawConfig: drawChainConfig, Coverage: ChainCoverage },
  http: { drawConfig: drawHttpConfig, Coverage: HttpCoverage },
  refusals: { drawConfig: drawRefusalConfig, Coverage: RefusalCoverage },
}

/**
 * Runs random call trees through one history that the seed decides. Checks the invariants of all histories, and those
 * of `ChainChecker`.
 * @throws SimulationError or Error, with the seed
 */
export async function runChainHistory(
  seed: number,
  options: HistoryOptions & { readonly kind?: keyof typeof kinds } = {},
): Promise<History> {
  clearLeftovers()
  const trace = { describe: describePayload, ...(options.print && { print: options.print }) }
  const simulation = new Simulation({ seed, trace })
  const { drawConfig, Coverage } = kinds[options.kind ?? 'chains']
  const config = drawConfig(simulation.random.fork('chains'), options.given)
  const { size, workload, roles, rates, isMild } = config
  const checker = new ChainChecker(simulation, isMild ? workload.budgetMs / 2 : undefined, rates.delegationLost > 0)
  const system = new System(
    simulation,
    withCommonValues(size, options.given),
    new ChainWorkload(simulation, checker, workload),
    roles,
  )
  checker.banks = system.banks
  for (const bank of system.banks)
    bank.onEvent((_, event) => {
      if (event.kind === 'failed' && event.what.includes('afterCommit')) checker.gaveUp(bank, event.id)
    })
  const coverage = new Coverage(system)
  const invariants = new Invariants(system)
  simulation.afterEachStep(() => {
    checker.step()
    invariants.step()
  })
  const nemesis = new Nemesis(system, rates)
  options.observe?.(system)
  system.start()
  // Faults begin with the first tree, because those before it would only delay the start.
  await simulation.runUntil(() => checker.trees.size > 0, { withinMs: restWithinMs })
  nemesis.start()
  injectDelegationFaults(system, nemesis, rates, config.maxLosses)
  if (options.kind === 'http') injectHttpFaults(system, nemesis, rates)
  const isDone = (): boolean => system.clients.every((client) => client.isDone)
  let isOver = false
  simulation.plan(config.faultPeriodMs, () => {
    isOver = true
  })
  await simulation.runUntil(() => isOver || isDone(), { withinMs: restWithinMs })
  nemesis.stop()
  const leftovers = (): string[] => [...checker.leftovers(), ...invariants.leftovers()]
  const isAtRest = (): boolean => isDone() && leftovers().length === 0
  await rest(simulation, isAtRest, restWithinMs, leftovers)
  await simulation.run({ untilMs: simulation.nowMs + afterglowMs })
  await rest(simulation, () => isAtRest() && invariants.replicasAgree(), restWithinMs, leftovers)
  // As a check of a step, a failure is reported with the seed and the last events.
  simulation.afterEachStep(() => {
    checker.atRest()
    invariants.atRest()
  })
  await simulation.runUntil(() => true, { withinMs: 0 })
  coverage.atRest(checker.trees.values())
  return {
    seed,
    ...invariants.counts,
    clientResults: system.clients.reduce((sum, { results }) => sum + results.length, 0),
    faults: nemesis.injected,
    orders: {},
    reached: coverage.reached,
    virtualMs: simulation.nowMs,
    traceHash: simulation.trace.hash,
  }
}

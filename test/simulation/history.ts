import { Simulation } from '@verdict/runtime/simulated'
import { checkAppended } from './appended-setting.ts'
import { Coverage } from './coverage.ts'
import { describePayload } from './describe-payload.ts'
import { startHazardResolver } from './hazard-resolver.ts'
import { drawConfig, type Overrides } from './history-config.ts'
import { Invariants } from './invariants.ts'
import { clearLeftovers } from './leftovers.ts'
import { Nemesis } from './nemesis.ts'
import { outageMs, Reconciler } from './reconciler.ts'
import { drawRoleSettings } from './role-settings.ts'
import { System } from './system.ts'

/**
 * Once faults have stopped: how long until everything must be decided and settled. Several times the longest pause
 * between retries.
 */
export const restWithinMs = 90_000
/** Pause between two checks whether the system is idle. A check costs more than a simulated event. */
const lookPauseMs = 25
/** How long an idle system runs on, to show whether it starts anything by itself. */
const afterglowMs = 2_000

/**
 * Only some histories wait until all records are deleted, and only if the group's retention is no longer than this: it
 * costs virtual time.
 */
const maxAwaitedRetentionMs = 5_000
const awaitedShare = 0.4

/** The result of one history. */
export interface History {
  readonly seed: number
  readonly committed: number
  readonly aborted: number
  /** Committed in one phase. */
  readonly lone: number
  /** Transactions that were reported as expired, and decided ones whose records were deleted. */
  readonly expired: number
  readonly forgotten: number
  readonly clientResults: number
  readonly faults: Readonly<Record<string, number>>
  /** Operator commands that were answered, by result. */
  readonly orders: Readonly<Record<string, number>>
  /** How often each state of the protocol was reached. */
  readonly reached: ReadonlyMap<string, number>
  readonly virtualMs: number
  /** Hash of all events. Each run of the seed gives the same. */
  readonly traceHash: string
}

export interface HistoryOptions {
  readonly print?: (line: string) => void
  readonly given?: Overrides
  /** Called before anything happens, to observe the system. */
  readonly observe?: (system: System) => void
}

/**
 * Runs the whole system through one history that the seed decides, and checks every invariant after each step.
 * @throws SimulationError with the seed, the moment, and the last events.
 */
export async function runHistory(seed: number, options: HistoryOptions = {}): Promise<History> {
  clearLeftovers()
  const trace = { describe: describePayload, ...(options.print === undefined ? {} : { print: options.print }) }
  const simulation = new Simulation({ seed, trace })
  const { random } = simulation
  const { size, workload, faultRates, faultPeriodMs } = drawConfig(random.fork('circumstances'), options.given)
  const roles = drawRoleSettings(random.fork('pace'), workload)
  const system = new System(simulation, size, workload, roles)
  const coverage = new Coverage(system)
  const invariants = new Invariants(system)
  simulation.afterEachStep(() => invariants.step())
  const faults = new Nemesis(system, faultRates)
  options.observe?.(system)
  system.start()
  faults.start()
  system.disaster?.start(faultPeriodMs)
  await simulation.run({ untilMs: faultPeriodMs })
  faults.stop()
  system.operator.stop()
  system.jobClient?.onCalm(simulation)
  system.administrator?.repair()
  const reconciler = system.disaster && new Reconciler(system)
  startHazardResolver(system, invariants)
  const isDone = (): boolean =>
    system.clients.every((client) => client.isDone) && system.jobClient?.isDone !== false && !reconciler?.isInOutage
  const leftovers = (): string[] => invariants.leftovers()
  const withinMs = restWithinMs + (system.hasOutage ? outageMs : 0)
  await rest(simulation, () => isDone() && leftovers().length === 0, withinMs, leftovers)
  await simulation.run({ untilMs: simulation.nowMs + afterglowMs })
  const differences = (): string[] => [...leftovers(), ...invariants.replicaStates()]
  // Late messages may have started something, which must end as well.
  await rest(simulation, () => leftovers().length === 0 && invariants.replicasAgree(), restWithinMs, differences)
  invariants.atRest()
  coverage.atRest(invariants.records())
  const resolveAll = async (): Promise<void> => {
    const isRepaired = (): boolean => invariants.unresolved().length === 0 && invariants.leftovers().length === 0
    await rest(simulation, isRepaired, restWithinMs, () => [
      ...leftovers(),
      ...invariants.unresolved().map((branch) => JSON.stringify(branch)),
    ])
    invariants.afterRepair()
  }
  await resolveAll()
  if (workload.guarded > 0) await checkAppended(simulation, system.clients, system.guarded)
  if (faultRates.lateCopies > 0) {
    faults.replayOldRequests()
    await simulation.run({ untilMs: simulation.nowMs + afterglowMs })
    await rest(simulation, () => invariants.replicasAgree(), restWithinMs, differences)
    invariants.atRest()
    await resolveAll()
  }
  // If a store lost data, or a branch was ended by hand, records and rows may stay for good: of a branch that never
  // acknowledged, or that no record explains. A restored group keeps the outcomes that an operator recorded.
  const isAwaited =
    system.disaster === undefined &&
    system.losses.firstAtMs === Number.POSITIVE_INFINITY &&
    random.fork('patience').chance(awaitedShare) &&
    roles.keptEpochs * roles.coordinator.epochMs <= maxAwaitedRetentionMs
  if (isAwaited)
    await rest(
      simulation,
      () => invariants.isForgotten(),
      restWithinMs,
      () => invariants.undeletedRecords(),
    )
  return {
    seed,
    ...invariants.counts,
    clientResults: system.clients.reduce((sum, { results }) => sum + results.length, 0),
    faults: faults.injected,
    orders: { ...system.operator.done, ...system.administrator?.done, ...reconciler?.done },
    reached: coverage.reached,
    virtualMs: simulation.nowMs,
    traceHash: simulation.trace.hash,
  }
}

/** Runs the simulation until the system is at rest. If that takes too long, the error lists what is left. */
export async function rest(
  simulation: Simulation,
  isAtRest: () => boolean,
  withinMs: number,
  leftovers: () => readonly string[],
): Promise<void> {
  let nextLookMs = 0
  const looks = (): boolean => {
    if (simulation.nowMs < nextLookMs) return false
    nextLookMs = simulation.nowMs + lookPauseMs
    return isAtRest()
  }
  try {
    await simulation.runUntil(looks, { withinMs })
  } catch (error) {
    const left = leftovers().join('\n')
    throw new Error(`${error instanceof Error ? error.message : String(error)}\nNot at rest:\n${left}`, {
      cause: error,
    })
  }
}

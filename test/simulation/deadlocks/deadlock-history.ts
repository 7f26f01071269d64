import { type Fate, Simulation } from '@verdict/runtime/simulated'
import { describePayload } from '../describe-payload.ts'
import type { DetectorFaultRates } from '../fault-rates.ts'
import { Group } from '../group.ts'
import { type History, type HistoryOptions, rest, restWithinMs } from '../history.ts'
import { withCommonValues } from '../history-config.ts'
import { Invariants } from '../invariants.ts'
import { clearLeftovers } from '../leftovers.ts'
import { Nemesis } from '../nemesis.ts'
import { readMessage } from '../read-message.ts'
import { replayerName } from '../replayer.ts'
import { System } from '../system.ts'
import { DeadlockChecker, silentAfterMs } from './deadlock-checker.ts'
import { drawDeadlockConfig } from './deadlock-config.ts'
import { DeadlockWorkload } from './deadlock-workload.ts'

/** Faults stop after this time, or when the clients are done. */
const faultPeriodMs = 2_500

/** From less than one pause between two reports to more than several. */
const lateMs = [5, 600] as const

/**
 * Runs transactions that deadlock, or nearly do, through one history that the seed decides. Checks the invariants of
 * `DeadlockChecker`. Those of all histories know only one group, so they are checked unless there is a second one.
 * @throws SimulationError or Error, with the seed
 */
export async function runDeadlockHistory(seed: number, options: HistoryOptions = {}): Promise<History> {
  clearLeftovers()
  const trace = { describe: describePayload, ...(options.print && { print: options.print }) }
  const simulation = new Simulation({ seed, trace })
  const config = drawDeadlockConfig(simulation.random.fork('deadlocks'), options.given)
  const { size, roles, rates, otherGroup } = config
  const workload = new DeadlockWorkload(simulation, config.plans)
  const system = new System(simulation, withCommonValues(size, options.given), workload, roles)
  const other = otherGroup === undefined ? undefined : new Group(simulation, size, roles, {}, otherGroup)
  const checker = new DeadlockChecker(system, workload, config.isFaultless)
  const invariants = other === undefined ? new Invariants(system) : undefined
  simulation.afterEachStep(() => {
    checker.step()
    invariants?.step()
  })
  const nemesis = new Nemesis(system, rates)
  const startOther = (): void => {
    for (const replica of other?.replicas ?? []) if (!replica.running) replica.start()
  }
  startOther()
  options.observe?.(system)
  system.start()
  const users = [...system.banks.flatMap(({ instances }) => instances), ...system.clients.map(({ process }) => process)]
  await simulation.runUntil(() => users.every(({ name }) => workload.isReady(name)), { withinMs: restWithinMs })
  if (!config.isFaultless) {
    nemesis.start()
    injectDetectorFaults(system, nemesis, rates)
  }
  for (const { database } of system.banks) database.setFaults({ latencyMs: [0.1, config.maxLatencyMs] })
  simulation.plan(0, () => workload.begin())
  const isDone = (): boolean => system.clients.every((client) => client.isDone)
  const calmAtMs = config.isFaultless ? Number.POSITIVE_INFINITY : simulation.nowMs + faultPeriodMs
  await simulation.runUntil(() => simulation.nowMs >= calmAtMs || isDone(), { withinMs: restWithinMs })
  nemesis.stop()
  startOther()
  const leftovers = (): string[] =>
    invariants?.leftovers() ??
    system.banks.flatMap(({ name, database }) => database.locks().map(({ key }) => `${name} keeps a lock on ${key}`))
  const isAtRest = (): boolean => isDone() && leftovers().length === 0
  await rest(simulation, isAtRest, restWithinMs, leftovers)
  await simulation.run({ untilMs: simulation.nowMs + Math.max(lateMs[1], 2 * silentAfterMs) })
  await rest(simulation, () => isAtRest() && invariants?.replicasAgree() !== false, restWithinMs, leftovers)
  // As a check of a step, a failure is reported with the seed and the last events.
  simulation.afterEachStep(() => {
    checker.atRest()
    invariants?.atRest()
  })
  await simulation.runUntil(() => true, { withinMs: 0 })
  return {
    seed,
    ...(invariants?.counts ?? { committed: 0, aborted: 0, lone: 0, expired: 0, forgotten: 0 }),
    clientResults: system.clients.reduce((sum, { results }) => sum + results.length, 0),
    faults: nemesis.injected,
    orders: {},
    reached: checker.reached,
    virtualMs: simulation.nowMs,
    traceHash: simulation.trace.hash,
  }
}

/**
 * Injects faults at the reports, queries and victims of the detector until the system is calm, and counts them with
 * those of the nemesis.
 */
function injectDetectorFaults(system: System, nemesis: Nemesis, rates: DetectorFaultRates): void {
  const { simulation } = system
  const random = simulation.random.fork('detector faults')
  const happens = (name: keyof DetectorFaultRates): boolean => nemesis.happens(name, rates[name])
  simulation.network.intercept((departing): Fate => {
    const message = departing.from === replayerName ? undefined : readMessage(departing)
    const isReport = message?.type === 'lockWaits'
    if (!isReport && message?.type !== 'victim' && !(message?.type === 'announce' && message.waits)) return 'pass'
    const sender = simulation.processes.get(departing.from)
    if (sender !== undefined && happens(isReport ? 'instanceDiesAtDetection' : 'leaderDiesAtDetection'))
      simulation.plan(random.between(0, 2), () => system.isCalm || nemesis.kill(sender))
    if (happens('detectionLost')) return 'lose'
    return happens('detectionLate') ? { delayMs: random.between(...lateMs) } : 'pass'
  })
}

import { type SimulatedProcess, Simulation } from '@verdict/runtime/simulated'
import { noFaults } from '@verdict/testing'
import { describePayload } from '../describe-payload.ts'
import { type History, type HistoryOptions, restWithinMs } from '../history.ts'
import { withCommonValues } from '../history-config.ts'
import { clearLeftovers } from '../leftovers.ts'
import { Nemesis } from '../nemesis.ts'
import { System } from '../system.ts'
import { SnapshotChecker } from './snapshot-checker.ts'
import { drawSnapshotConfig } from './snapshot-config.ts'
import { observeSnapshotStates } from './snapshot-coverage.ts'
import { SnapshotFaults } from './snapshot-faults.ts'
import { SnapshotWorkload } from './snapshot-workload.ts'

/** Faults stop after this time, or when the readers have taken their snapshots. */
const faultPeriodMs = 1_500

/**
 * Takes snapshots beside writes in one history that the seed decides, and checks them with `SnapshotChecker`.
 * @throws SimulationError with the seed, the moment, and the last events
 */
export async function runSnapshotHistory(seed: number, options: HistoryOptions = {}): Promise<History> {
  clearLeftovers()
  const trace = { describe: describePayload, ...(options.print && { print: options.print }) }
  const simulation = new Simulation({ seed, trace })
  const config = drawSnapshotConfig(simulation.random.fork('snapshots'), options.given)
  const { size, roles, rates, level } = config
  const checker = new SnapshotChecker(simulation, level === 'none' || level === 'readers')
  const workload = new SnapshotWorkload(simulation, checker, config)
  const system = new System(simulation, withCommonValues(size, options.given), workload, roles)
  const nemesis = new Nemesis(system, rates)
  const faults = new SnapshotFaults(system, nemesis, rates, (lateBank) => workload.cue(lateBank))
  checker.banks = system.banks
  observeSnapshotStates(system, (state) => checker.reach(state))
  simulation.afterEachStep(() => checker.step())
  const leaders: SimulatedProcess[] = []
  system.onEvent((replica, { kind }) => {
    if (kind === 'leading') leaders.push(...system.replicas.filter(({ name }) => name === replica))
  })
  const removeLatency = (): void => {
    for (const { database } of system.banks) database.setFaults({ latencyMs: [0, 0] })
  }
  removeLatency()
  options.observe?.(system)
  system.start()
  await simulation.runUntil(() => workload.isReady && leaders.length > 0, { withinMs: restWithinMs })
  faults.start()
  const leader = leaders.at(-1)
  if (leader !== undefined && faults.mayDepose(leader))
    await simulation.runUntil(() => leaders.at(-1) !== leader, { withinMs: restWithinMs })
  if (config.hasDatabaseLatency) for (const { database } of system.banks) database.setFaults(noFaults)
  nemesis.start()
  workload.begin()
  const calmAtMs = simulation.nowMs + faultPeriodMs
  await simulation.runUntil(() => workload.isFinished || simulation.nowMs >= calmAtMs, { withinMs: restWithinMs })
  nemesis.stop()
  faults.stop()
  removeLatency()
  workload.onCalm()
  await simulation.runUntil(() => workload.isDone, { withinMs: restWithinMs })
  const lone = checker.committed('one-phase')
  return {
    seed,
    committed: lone + checker.committed('logged'),
    lone,
    aborted: 0,
    expired: 0,
    forgotten: 0,
    clientResults: 0,
    orders: {},
    faults: nemesis.injected,
    reached: checker.reached,
    virtualMs: simulation.nowMs,
    traceHash: simulation.trace.hash,
  }
}

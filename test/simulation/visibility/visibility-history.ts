import { type SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import { SimulatedDatabase } from '@verdict/testing'
import { watchedResource } from '../../../packages/testing/src/simulated-resource/resource.ts'
import { Run } from '../attacks/client.ts'
import { Group } from '../attacks/group.ts'
import { describePayload } from '../describe-payload.ts'
import type { History, HistoryOptions } from '../history.ts'
import { clearLeftovers } from '../leftovers.ts'
import { readMessage } from '../read-message.ts'
import { connectOwner, setShortPathShare } from '../short-path.ts'
import { HoldBackChecker } from './hold-back-checker.ts'
import { VisibilityChecker } from './visibility-checker.ts'
import { VisibilityFaults } from './visibility-faults.ts'
import { drawVisibilityPlan, guards, type Series, seriesOf, services, styles } from './visibility-plan.ts'
import { VisibilityService } from './visibility-service.ts'

export const visibilityStates: readonly string[] = [
  ...styles.map((style) => `style ${style}`),
  ...guards.map((guard) => `guard ${guard}`),
  'read without a guard',
  'answer pending',
  'answer committed',
  'answer overtakes a held outcome',
  'aborted instead of continuing',
]

/** Faults stop after this time. */
const faultPeriodMs = 4_000

/** One run of a service's process. */
interface Instance {
  readonly transact: (series: Series) => Promise<void>
  readonly runs: Run<void>[]
}

/**
 * Runs transactions that read without locks after they have taken a guard, and checks them with `VisibilityChecker`.
 * @throws Error with the seed
 */
export async function runVisibilityHistory(seed: number, { given, print }: HistoryOptions = {}): Promise<History> {
  clearLeftovers()
  const simulation = new Simulation({ seed, trace: { describe: describePayload, ...(print && { print }) } })
  const until = (condition: () => boolean) => simulation.runUntil(condition, { withinMs: 120_000 })
  const plan = drawVisibilityPlan(simulation.random.fork('visibility'), given)
  const group = new Group(simulation, 'main', 'n')
  const [checker, faults] = [new VisibilityChecker(plan), new VisibilityFaults(simulation, group, plan)]
  const databases = new Map<string, SimulatedDatabase>(services.map((name) => [name, startDatabase(simulation, name)]))
  const instances = new Map<string, Instance>()
  const startInstance = async (world: SimulatedWorld, name: string, database: SimulatedDatabase): Promise<void> => {
    const resource = watchedResource(database, { clock: world.clock, instance: world.name })
    const service = new VisibilityService(name, plan, checker)
    const participant = service.define(resource)
    await participant.serve({ world, onEvent() {}, ...(name === plan.strictService && { waitForCommits: 'always' }) })
    const verdict = await connectOwner(simulation, { world, owner: name, group: 'main', leaseTtlMs: 3_000 })
    instances.set(world.name, { runs: [], transact: (series) => service.transact(verdict, participant, series) })
    faults.disturb(resource, world, (downMs) => {
      if (!instances.delete(world.name)) return
      const process = simulation.processes.get(world.name)
      process?.crash()
      database.disconnect(world.name)
      simulation.plan(downMs, () => process?.start())
    })
  }
  setShortPathShare(simulation, 0.5)
  const holdBack = new HoldBackChecker((state) => checker.reach(state))
  simulation.network.observe((departing) => holdBack.observe(departing))
  observeAnswers(simulation, checker)
  for (const replica of group.replicas) replica.start()
  for (const [name, database] of databases)
    for (let n = 1; n <= plan.instances; n += 1)
      simulation.process(`${name}-${n}`, (world) => startInstance(world, name, database)).start()
  await until(() => instances.size === services.length * plan.instances)

  faults.isActive = true
  simulation.plan(faultPeriodMs, () => {
    faults.isActive = false
  })
  let begun = 0
  for (const series of seriesOf(plan))
    simulation.plan(series[0].delayMs, () => {
      const instance = instances.get(series[0].process)
      instance?.runs.push(new Run(instance.transact(series)))
      begun += series.length
    })
  const runs = (): Run<void>[] => [...instances.values()].flatMap((instance) => instance.runs)
  await until(() => begun === plan.transactions.length && runs().every(({ done }) => done))
  await until(() => [...databases.values()].every((database) => database.prepared().length === 0))

  const errors = runs().flatMap(({ error }) => (error instanceof Error ? [error.message] : []))
  for (const error of errors) if (error.includes('(waitForCommits)')) checker.reach('aborted instead of continuing')
  const hasRow = (at: string, key: string): boolean => databases.get(at)?.value(key) !== undefined
  const [violation] = [...holdBack.violations, ...checker.violations(hasRow, Object.keys(faults.injected).length > 0)]
  if (violation !== undefined) throw new Error(`Seed ${seed}: ${violation}\nFirst error: ${errors[0] ?? 'none'}`)
  const { committed, reached } = checker
  const counts = { committed, aborted: errors.length, lone: 0, expired: 0, forgotten: 0, clientResults: runs().length }
  const { nowMs: virtualMs, trace } = simulation
  return { seed, ...counts, faults: faults.injected, orders: {}, reached, virtualMs, traceHash: trace.hash }
}

/** Each database flushes at its own speed, so a commit appears in them at different times even without faults. */
function startDatabase(simulation: Simulation, service: string): SimulatedDatabase {
  const machine = simulation.process(`database-${service}`)
  machine.start()
  const { clock, random } = machine.world
  const faults = { latencyMs: [0, 0], flushMs: [0.2, random.pick([1, 10, 40])] } as const
  return new SimulatedDatabase({ clock, random, faults })
}

function observeAnswers(simulation: Simulation, checker: VisibilityChecker): void {
  simulation.network.observe((departing) => {
    const message = readMessage(departing)
    if (message?.type === 'inquiryAnswer' && message.n !== undefined)
      for (const { answer } of message.answers) checker.reach(`answer ${answer}`)
  })
}

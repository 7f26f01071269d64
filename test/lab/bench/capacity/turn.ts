import { createHistogram } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { measure, type Write } from '../common/closed-loop.ts'
import { ranOf, startCpuMeter } from '../common/machine.ts'
import type { System } from './system.ts'

/** The work that follows the last reply, such as settling and a follower's applying, is charged to the turn. */
const afterworkMs = 300
const maxAttempts = 5

/** The figures of one turn. Those from `leader` on are microseconds of CPU time for a decision. */
export interface Turn {
  readonly decisions: number
  readonly failed: number
  readonly prepares: number
  readonly commits: number
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly leader: number
  readonly mainThread: number
  readonly followers: number
  readonly nats: number
  readonly sum: number
  readonly generator: number
}

/** Measures and audits one turn. It is repeated if the leader changes, because the roles would be mixed. */
export async function takeTurn(system: System, inFlight: number, ms: number, attempt = 1): Promise<Turn> {
  const roles = await system.roles()
  const counts = { decisions: 0, failed: 0 }
  const latenciesUs = createHistogram()
  // The decisions that end after the turn count too, or a slow system would show only its fastest ones.
  const decide: Write = (whenAnswered) => {
    const beganMs = performance.now()
    system.decide((isDone) => {
      latenciesUs.record(Math.ceil(1_000 * (performance.now() - beganMs)))
      counts[isDone ? 'decisions' : 'failed'] += 1
      whenAnswered(isDone)
    })
  }
  const mainThreadMs = (): number => ranOf(roles.leader, [String(roles.leader)]).ns / 1e6
  const before = { ...system.repeats, mainThreadMs: mainThreadMs() }
  const meters = [[roles.leader], roles.followers, roles.nats, [process.pid]].map((pids) => startCpuMeter(() => pids))
  const startedMs = performance.now()
  await measure(decide, { inFlight, warmUpMs: 0, measureMs: ms })
  const perSecond = (1_000 * counts.decisions) / (performance.now() - startedMs)
  const [p50Ms, p99Ms] = [latenciesUs.percentile(50) / 1_000, latenciesUs.percentile(99) / 1_000]
  await sleep(afterworkMs)
  const usEach = (usedMs: number): number => (1_000 * usedMs) / counts.decisions
  const [leader = 0, followers = 0, nats = 0, generator = 0] = meters.map((readMs) => usEach(readMs()))
  const mainThread = usEach(mainThreadMs() - before.mainThreadMs)
  const cpu = { leader, mainThread, followers, nats, sum: leader + followers + nats, generator }
  const { prepares, commits } = system.repeats
  const repeats = { prepares: prepares - before.prepares, commits: commits - before.commits }
  await system.audit()
  if ((await system.roles()).term === roles.term) return { ...counts, ...repeats, perSecond, p50Ms, p99Ms, ...cpu }
  if (attempt === maxAttempts) throw new Error(`${system.name} has held elections in ${attempt} turns in a row.`)
  console.log(`${system.name} has held an election and sent ${repeats.prepares} prepares, so the turn is repeated.`)
  return takeTurn(system, inFlight, ms, attempt + 1)
}

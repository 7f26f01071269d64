/** The snapshot workload of `npm run lab -- bench`: what one snapshot per second costs the transfers beside it. */
import { median, spreadOf, textOf } from '../common/median.ts'
import type { Measurement, System } from './system.ts'

const snapshotEveryMs = 1_000
/** The least throughput with snapshots, as a share of the throughput without them. */
const goal = 0.9

export interface SnapshotBenchOptions {
  readonly levels: readonly number[]
  readonly measureMs: number
  readonly rounds: number
  readonly json: boolean
}

/**
 * Prints the figures for each load, and returns whether all meet the goal. Each ratio is of two turns that follow each
 * other.
 */
export async function measureSnapshots(system: System, options: SnapshotBenchOptions): Promise<boolean> {
  const { levels, measureMs, rounds, json } = options
  let isGoalMet = true
  for (const inFlight of levels) {
    const plain: Measurement[] = []
    const beside: Measurement[] = []
    const turns = [
      async () => plain.push(await system.measure(inFlight, measureMs)),
      async () => beside.push(await system.measure(inFlight, measureMs, { snapshotEveryMs })),
    ]
    // The order changes in each round, so that a drift of the machine favours neither side.
    for (let round = 0; round < rounds; round += 1)
      for (const turn of round % 2 === 0 ? turns : turns.toReversed()) await turn()
    const share = spreadOf(beside.map(({ perSecond }, round) => perSecond / (plain[round]?.perSecond ?? 0)))
    const result = { inFlight, plain: transfersOf(plain), beside: transfersOf(beside), share, ...snapshotsOf(beside) }
    console.log(json ? JSON.stringify(result) : describe(result))
    // A snapshot that fails may cost the transfers nothing, so the share would say too little.
    isGoalMet &&= share.median >= goal && result.taken > 0 && result.unavailable === 0
  }
  return isGoalMet
}

function transfersOf(turns: readonly Measurement[]) {
  return {
    perSecond: median(turns.map(({ perSecond }) => perSecond)),
    p50Ms: median(turns.map(({ p50Ms }) => p50Ms)),
    p99Ms: median(turns.map(({ p99Ms }) => p99Ms)),
    maxMs: Math.max(...turns.map(({ maxMs = 0 }) => maxMs)),
    failed: turns.reduce((sum, { refused }) => sum + refused, 0),
  }
}

function snapshotsOf(turns: readonly Measurement[]) {
  const all = turns.flatMap(({ snapshots = [] }) => snapshots)
  const taken = all.filter((snapshot) => snapshot !== 'unavailable')
  const attempts = taken.map((snapshot) => snapshot.attempts)
  const held = taken.map(({ heldMs }) => heldMs)
  return {
    taken: taken.length,
    unavailable: all.length - taken.length,
    heldMs: { median: median(held), max: Math.max(0, ...held) },
    attempts: { mean: attempts.reduce((sum, count) => sum + count, 0) / taken.length, max: Math.max(0, ...attempts) },
  }
}

type Transfers = ReturnType<typeof transfersOf>

interface Result extends ReturnType<typeof snapshotsOf> {
  readonly inFlight: number
  readonly plain: Transfers
  readonly beside: Transfers
  readonly share: ReturnType<typeof spreadOf>
}

function describe({ inFlight, plain, beside, share, taken, unavailable, heldMs, attempts }: Result): string {
  const row = (name: string, { perSecond, p50Ms, p99Ms, maxMs, failed }: Transfers): string =>
    name.padEnd(24) + [perSecond, p50Ms, p99Ms, maxMs, failed].map((value) => value.toFixed(0).padStart(12)).join('')
  const headings = ['per second', 'p50 ms', 'p99 ms', 'max ms', 'failed'].map((heading) => heading.padStart(12))
  return [
    `${inFlight} in flight`.padEnd(24) + headings.join(''),
    row('no snapshots', plain),
    row('one snapshot per second', beside),
    `share of the throughput: ${textOf(share)}; the goal is at least ${goal}`,
    `snapshots: ${taken} with the right sum, ${unavailable} unavailable`,
    `commits held: ${heldMs.median.toFixed(0)} ms at the median, ${heldMs.max.toFixed(0)} ms at most`,
    `attempts per snapshot: ${attempts.mean.toFixed(2)} on average, ${attempts.max} at most`,
  ].join('\n')
}

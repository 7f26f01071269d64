/**
 * The rate of ordinary jobs beside a backlog of jobs that cannot run, compared with the rate in an empty outbox. It is
 * a part of `npm run bench -- growth`.
 */
import { EventEmitter, once } from 'node:events'
import type { Resource } from '@verdict/participant'
import { startInProcess } from '@verdict/testing'
import { type ServiceOptions, startService } from 'verdict'
import { z } from 'zod'
import { median, spreadOf, textOf } from '../common/median.ts'
import { type BacklogStore, backlogStores } from './backlog-stores.ts'

export interface BacklogOptions {
  /** Names in `backlogStores`. */
  readonly stores: readonly string[]
  /** The number of jobs that cannot run. */
  readonly backlog: number
  /** The number of ordinary jobs in one measurement. */
  readonly jobs: number
  readonly rounds: number
}

/** The lowest acceptable ratio to the rate in an empty outbox. */
const goal = 0.8
/** The most jobs that one transaction may defer. */
const maxBatch = 10_000
/** Concurrent transactions in the direct measurement, and the jobs that each defers. */
const [lanes, jobsPerTransaction] = [4, 5]
/** A tenth of the default, so that each short measurement includes polls and does not wait long for the first one. */
const callLookMs = 200
/** Ends the benchmark if jobs do not run. */
const timeoutMs = 120_000

/** Each backlog has a separate database and service, with this name. */
const backlogs = {
  none: undefined,
  future: { title: 'future jobs', operation: 'send', delayMs: 30 * 86_400_000 },
  removed: { title: 'due jobs of a removed operation', operation: 'removed', delayMs: 1 },
} as const
type Backlog = keyof typeof backlogs
const names = Object.keys(backlogs) as readonly Backlog[]

/** Jobs per second. */
type Rates = Readonly<Record<'direct' | 'delayed', number>>

const plan = z.object({ operation: z.string(), count: z.number(), lane: z.number(), delayMs: z.number().optional() })

type ShopOptions = Pick<ServiceOptions, 'name' | 'world' | 'settings' | 'onEvent'>
type Shop = Awaited<ReturnType<typeof startShop>>

/**
 * A service whose operation `plan` defers jobs. The operation `other` is renamed after the outbox was filled, which
 * strands its jobs.
 */
function startShop(options: ShopOptions, database: Resource<object>, onJob: (lane: number) => void, other: string) {
  const send = { input: z.number(), run: (lane: number) => onJob(lane) }
  const { name } = options
  return startService({
    ...options,
    database,
    callers: ['bench'],
    operations: {
      send,
      ...({ [other]: send } as object),
      plan: {
        input: plan,
        run({ operation, count, lane, delayMs }, { after }) {
          for (let n = 0; n < count; n += 1) after(name, delayMs === undefined ? {} : { delayMs })[operation]?.(lane)
        },
      },
    },
  })
}

/** Prints the rates and ratios of each store. Returns whether all ratios reach the goal. */
export async function measureBacklogs(options: BacklogOptions): Promise<boolean> {
  let allReachGoal = true
  for (const name of options.stores) {
    await using store = await backlogStores[name]?.()
    if (store === undefined) console.log(`${name}: skipped, because its server is not available`)
    else allReachGoal = report(name, await measureStore(store, options), options) && allReachGoal
  }
  return allReachGoal
}

async function measureStore(
  store: BacklogStore,
  { backlog, jobs, rounds }: BacklogOptions,
): Promise<Readonly<Record<Backlog, readonly Rates[]>>> {
  await using verdict = await startInProcess()
  const { world } = verdict
  await using client = await startService({ name: 'bench', world })
  const defer = (name: Backlog, input: z.infer<typeof plan>): Promise<unknown> =>
    client.transaction((tx) => tx.on<Shop>(name).plan(input), { budgetMs: 30_000 })

  async function fill(name: Backlog): Promise<void> {
    await store.create(name)
    const kind = backlogs[name]
    if (kind === undefined) return
    const options = { name, world, settings: { callsAtOnce: 0 } }
    await using _ = await startShop(options, store.resource(name), () => undefined, 'removed')
    for (let left = backlog; left > 0; left -= maxBatch)
      await defer(name, { operation: kind.operation, delayMs: kind.delayMs, count: Math.min(left, maxBatch), lane: 0 })
    await store.analyze(name)
  }

  /** Only one service runs at a time, so that the polls of a backlog cannot slow down the baseline. */
  async function measure(name: Backlog): Promise<Rates> {
    const started = new EventEmitter()
    const options = { name, world, settings: { callLookMs }, onEvent: () => undefined }
    const onJob = (lane: number): void => void started.emit(`job ${lane}`)
    await using _ = await startShop(options, store.resource(name), onJob, 'renamed')

    /** Defers jobs in one transaction, and returns the times at which they started. */
    async function run(lane: number, count: number, delayMs?: number): Promise<readonly number[]> {
      const times: number[] = []
      started.removeAllListeners(`job ${lane}`).on(`job ${lane}`, () => {
        if (times.push(performance.now()) === count) started.emit(`done ${lane}`)
      })
      await Promise.all([
        once(started, `done ${lane}`, { signal: AbortSignal.timeout(timeoutMs) }),
        defer(name, { operation: 'send', count, lane, ...(delayMs !== undefined && { delayMs }) }),
      ])
      return times
    }

    async function directRate(count: number): Promise<number> {
      const transactions = Math.ceil(count / lanes / jobsPerTransaction)
      const beganMs = performance.now()
      await Promise.all(
        Array.from({ length: lanes }, async (_, lane) => {
          for (let n = 0; n < transactions; n += 1) await run(lane, jobsPerTransaction)
        }),
      )
      return (1_000 * transactions * lanes * jobsPerTransaction) / (performance.now() - beganMs)
    }

    await directRate(jobs / 5) // opens the connections
    const direct = await directRate(jobs)
    const times = await run(0, jobs, 1)
    return { direct, delayed: (1_000 * (jobs - 1)) / (Math.max(...times) - Math.min(...times)) }
  }

  for (const name of names) await fill(name)
  await measure('none') // warms up the compiler
  const rates: Record<Backlog, Rates[]> = { none: [], future: [], removed: [] }
  for (let round = 0; round < rounds; round += 1) {
    const first = round % names.length
    for (const name of [...names.slice(first), ...names.slice(0, first)]) rates[name].push(await measure(name))
  }
  return rates
}

function report(
  store: string,
  rates: Readonly<Record<Backlog, readonly Rates[]>>,
  { backlog }: BacklogOptions,
): boolean {
  let allReachGoal = true
  for (const kind of ['direct', 'delayed'] as const) {
    const baseline = rates.none.map((round) => round[kind])
    console.log(`${store}, ${kind} jobs: ${Math.round(median(baseline))} per second in an empty outbox`)
    for (const name of ['future', 'removed'] as const) {
      const ratios = spreadOf(rates[name].map((round, index) => round[kind] / (baseline[index] ?? Number.NaN)))
      const reachesGoal = ratios.median > goal
      allReachGoal &&= reachesGoal
      const beside = `beside ${backlog.toLocaleString('en-US')} ${backlogs[name].title}`
      console.log(`  ${textOf(ratios)} ${beside}${reachesGoal ? '' : `: BELOW THE GOAL of ${goal}`}`)
    }
  }
  return allReachGoal
}

import { readdirSync, readFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { patienceMs } from '../../infra/servers/until.ts'
import { median } from '../lab/bench/common/median.ts'
import { arrange } from './arrange.ts'
import { faultsOfBooks, readBooks } from './books.ts'
import type { Layout } from './layout.ts'
import { Load } from './load.ts'
import { isCommitted } from './order.ts'
import { Site, type SiteOptions } from './site.ts'

/** Long enough to include the periodic work of an idle process, such as polls and reports. */
const idleMs = 10_000
/**
 * Node runs full garbage collections some time after the start, which cost several times as much as a period of rest.
 * Their time varies, so only the cheapest period of each process counts.
 */
const idlePeriods = 5
const warmUpMs = 15_000
const loadMs = 15_000
const atOnce = 32

const layouts = {
  previous: { previousServers: ['a', 'b', 'c'], hasPreviousServices: true },
  current: {},
} satisfies Record<string, Layout>

export const layoutOfPreviousRelease: Layout = layouts.previous

/** Figures by their names, which include the unit. */
type Figures = ReadonlyMap<string, number>

/**
 * Measures this checkout and the previous release in turns, each time on a new site, and prints each run and the
 * medians.
 */
export async function compareCosts(rounds: number, options: SiteOptions): Promise<void> {
  const runs: Record<keyof typeof layouts, Figures[]> = { previous: [], current: [] }
  const releases = ['previous', 'current'] as const
  for (let round = 0; round < rounds; round += 1)
    for (const release of round % 2 === 0 ? releases : releases.toReversed()) {
      await using site = await Site.start(layouts[release], options)
      await arrange(site, { leader: 'c' })
      const figures = new Map([...(await measureIdle(site)), ...(await measureThroughput(site))])
      runs[release].push(figures)
      const used = site.instances.map((each) => site.hostsUsedBy(each).join('+')).join(' and ')
      console.log(`${release}: ${format(figures)}; services at ${used}; load ${loadavg()[0]?.toFixed(1)}`)
    }
  for (const release of releases) console.log(`median of ${release}: ${format(mediansOf(runs[release]))}`)
}

async function measureIdle({ orders, stock, c }: Site): Promise<Figures> {
  const pids = {
    orders: orders.program.runningPid,
    stock: stock.program.runningPid,
    leader: c.process.runningPid,
    'its NATS': c.natsPid,
  }
  const figures = Object.entries(pids).map(
    async ([name, pid]): Promise<[string, number]> => [`ms/s idle CPU of ${name}`, await idleMsPerSecond(pid)],
  )
  return new Map(await Promise.all(figures))
}

async function idleMsPerSecond(pid: number): Promise<number> {
  const usedMs: number[] = []
  while (usedMs.length < idlePeriods) {
    const beforeMs = processorMs(pid)
    await sleep(idleMs)
    usedMs.push(processorMs(pid) - beforeMs)
  }
  return (1_000 * Math.min(...usedMs)) / idleMs
}

async function measureThroughput(site: Site): Promise<Figures> {
  const load = new Load(site, { pace: { atOnce } })
  if (!(await load.flows(patienceMs))) {
    await load.stop()
    throw new Error(`Orders do not commit. The last one was ${JSON.stringify(load.orders.at(-1))}.`)
  }
  await sleep(warmUpMs)
  const fromMs = Date.now()
  await sleep(loadMs)
  await load.stop()
  const faults = faultsOfBooks(await readBooks(site), site.history)
  if (faults.length > 0) throw new Error(`The books are wrong: ${faults.join('; ')}`)
  const measured = load.orders.filter(({ endedMs }) => endedMs >= fromMs && endedMs < fromMs + loadMs)
  const commits = measured.filter(isCommitted).length
  return new Map([
    [`orders/s with ${atOnce} at a time`, (1_000 * commits) / loadMs],
    ['failed', measured.length - commits],
  ])
}

/** The processor time that all threads of a process have used. */
export function processorMs(pid: number): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((task) => Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, 'utf8'), 10) / 1e6)
    .reduce((sum, ms) => sum + ms, 0)
}

function mediansOf(runs: readonly Figures[]): Figures {
  const names = [...(runs[0]?.keys() ?? [])]
  return new Map(names.map((name) => [name, median(runs.flatMap((run) => run.get(name) ?? []))]))
}

function format(figures: Figures): string {
  return [...figures].map(([name, value]) => `${Number(value.toFixed(1))} ${name}`).join(', ')
}

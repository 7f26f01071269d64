import { readdirSync, readFileSync, statSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { arrange } from './arrange.ts'
import { faultsOfBooks, readBooks } from './books.ts'
import { processorMs } from './costs.ts'
import { Load } from './load.ts'
import { type Demand, isCommitted } from './order.ts'
import { currentRelease } from './release.ts'
import type { Server } from './server.ts'
import { launcherOf } from './server-launcher.ts'
import { Site, type SiteOptions } from './site.ts'

/** An idle group sends fewer heartbeats after a while, and a loaded process first has to compile its code. */
const settleMs = 30_000
const measuredMs = 45_000

const paces: readonly Demand['pace'][] = [{ perSecond: 20 }, { atOnce: 32 }]

/** What a server and its nats-server have used. */
interface Usage {
  readonly processorMs: number
  readonly memoryBytes: number
  readonly volumeBytes: number
}

/**
 * Prints the CPU time, memory and disk space that each of three servers uses, idle and under load.
 * @param program the installed `verdict`. A server that runs from the sources would also hold a compiler in memory.
 */
export async function measureSizing(program: string, options: SiteOptions): Promise<void> {
  const launcher = launcherOf({ ...currentRelease, verdict: [process.execPath, program] })
  await using site = await Site.start({}, { ...options, launcher })
  await arrange(site, { leader: 'c' })
  await measure(site, 'idle')
  for (const pace of paces) {
    const load = new Load(site, { pace })
    await measure(site, JSON.stringify(pace))
    await load.stop()
  }
  const faults = faultsOfBooks(await readBooks(site), site.history)
  if (faults.length > 0) throw new Error(`The books are wrong: ${faults.join('; ')}`)
}

async function measure(site: Site, title: string): Promise<void> {
  const committed = (): number => site.history.filter(isCommitted).length
  await sleep(settleMs)
  const earlier = committed()
  const starts = site.servers.map((server) => ({ server, before: usageOf(server) }))
  await sleep(measuredMs)
  const orders = committed() - earlier
  const usages = starts.map((start) => ({ ...start, after: usageOf(start.server) }))
  const leaders = await site.leaders()
  const rate = ((1_000 * orders) / measuredMs).toFixed(0)
  console.log(`${title}: ${rate} orders/s, ${committed()} so far; load ${loadavg()[0]?.toFixed(1)}`)
  for (const { server, before, after } of usages) {
    const usedMs = after.processorMs - before.processorMs
    const figures = [
      `${((1_000 * usedMs) / measuredMs).toFixed(1)} ms/s CPU`,
      ...(orders > 0 ? [`${(usedMs / orders).toFixed(2)} ms CPU per order`] : []),
      `${(after.memoryBytes / 2 ** 20).toFixed(0)} MiB memory`,
      `${(after.volumeBytes / 2 ** 20).toFixed(1)} MiB volume`,
      ...(orders > 0 ? [`${((after.volumeBytes - before.volumeBytes) / orders).toFixed(0)} bytes more per order`] : []),
    ]
    console.log(`  ${leaders.includes(server) ? 'leader' : 'follower'} ${server.name}: ${figures.join(', ')}`)
  }
}

function usageOf(server: Server): Usage {
  const pids = [server.process.runningPid, server.natsPid]
  const files = readdirSync(server.data, { recursive: true, encoding: 'utf8' }).map((name) => join(server.data, name))
  return {
    processorMs: sum(pids.map(processorMs)),
    memoryBytes: sum(pids.map(residentBytes)),
    volumeBytes: sum(files.map((file) => 512 * (statSync(file, { throwIfNoEntry: false })?.blocks ?? 0))),
  }
}

function residentBytes(pid: number): number {
  return 1_024 * Number(/^VmRSS:\s*(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1])
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

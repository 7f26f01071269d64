import { setTimeout as sleep } from 'node:timers/promises'
import { comesTrue, patienceMs } from '../../infra/servers/until.ts'
import { arrange, type Positions } from './arrange.ts'
import { faultsOfBooks, readBooks } from './books.ts'
import { slowMs } from './figures.ts'
import { checkHolders, startHolders } from './holders.ts'
import { Load } from './load.ts'
import { LockMeter } from './lock-meter.ts'
import type { ScenarioReport } from './report.ts'
import type { Scenario } from './scenario.ts'
import type { Site } from './site.ts'

const defaultPositions: Positions = { leader: 'c', orders: 'a', stock: 'b' }
/** How long a scenario on which commits may stop looks for commits. */
const stoppedMs = 12_000
/** How long `verdict status` may need to report a fault, after the fault has lasted its time. */
const diagnosisMs = 30_000
const betweenStatusesMs = 5_000

export interface RunOptions {
  /** A service that has just started is slow. A scenario waits so long for fast orders, and then begins anyway. */
  readonly warmUpMs: number
  /** How long a fault lasts at least. It also lasts until commits flow. */
  readonly lastsMs: number
  /** How long to wait for commits during the fault. */
  readonly flowsWithinMs: number
  /** Runs at the end of the fault, before the repair. */
  readonly duringFault?: (site: Site) => Promise<void>
}

/**
 * Puts a site of the scenario's layout under load, causes the fault, repairs it, and reports what happened. After an
 * error, the site cannot be used again.
 */
export async function runScenario(site: Site, scenario: Scenario, options: RunOptions): Promise<ScenarioReport> {
  const note = (event: string): void => site.network.log('scenarios', event)
  await arrange(site, scenario.positions ?? defaultPositions)
  const holders = await startHolders(site, scenario.holders ?? 0)
  const load = new Load(site, scenario.load)
  if (!(await load.flows(patienceMs)))
    throw new Error(`Nothing commits before the fault. The last order: ${JSON.stringify(load.orders.at(-1))}`)
  // Only a connection that outlasts the warm-up counts, because a service also connects briefly to see which servers it
  // reaches.
  const earlier = connectionsOf(site)
  await load.flows(options.warmUpMs, slowMs)
  const connectionsBefore = connectionsOf(site).filter((each) => earlier.includes(each))
  const repeatedBefore = repeatedRunsOf(site)
  using orders = new LockMeter(() => site.database('orders').lockHolders())
  using stock = new LockMeter(() => site.database('stock').lockHolders())

  note(`the fault begins: ${await describePositions(site)}`)
  const beganMs = Date.now()
  await scenario.begin(site, { orders, stock })
  const flowed = await load.flows(scenario.mayPause === 'until repaired' ? stoppedMs : options.flowsWithinMs)
  await sleep(Math.max(0, beganMs + Math.max(options.lastsMs, scenario.lastsMs ?? 0) - Date.now()))
  const connectionsAfter = connectionsOf(site)
  const positions = await describePositions(site)
  const status = scenario.statusSays === undefined ? '' : await awaitStatus(site, scenario.statusSays)
  await options.duringFault?.(site)

  note(`the fault ends: ${positions}`)
  const repairBeganMs = Date.now()
  await scenario.end?.(site)
  site.network.heal()
  const repairedMs = Date.now()
  let remainingFaults: string[] = []
  await comesTrue(async () => {
    remainingFaults = await remainingFaultsOf(site)
    return remainingFaults.length === 0
  })
  const recoveryMs = Date.now() - repairedMs
  if (!(await load.flows(options.flowsWithinMs))) remainingFaults.push('nothing commits')
  const endedMs = Date.now()
  await load.stop()
  const faultsOfHolders = await checkHolders(holders)
  const books = await readBooks(site)
  await Promise.all([orders.nextSample(), stock.nextSample()])

  return {
    orders: load.orders.filter((order) => order.endedMs >= beganMs),
    beganMs,
    endedMs,
    repairBeganMs,
    repairedMs,
    locks: { orders: orders.periods, stock: stock.periods },
    status,
    flowed,
    positions,
    recoveryMs,
    remainingFaults,
    replacedConnections: connectionsBefore.filter((each) => !connectionsAfter.includes(each)).length,
    repeatedRuns: repeatedRunsOf(site) - repeatedBefore,
    faultsOfHolders,
    faultsOfBooks: faultsOfBooks(books, site.history),
  }
}

/** Returns the first output of `verdict status` that matches, or else the last one. */
async function awaitStatus(site: Site, pattern: RegExp): Promise<string> {
  let status = ''
  const matches = async (): Promise<boolean> => {
    const { output } = await site.verdict(['status'])
    site.network.log('desk', output)
    status = output.replaceAll(/\s+/g, ' ') // long sentences are wrapped
    return pattern.test(status)
  }
  await comesTrue(matches, diagnosisMs, betweenStatusesMs)
  return status
}

/** The local ends of the services' connections to NATS. A connection that was replaced has another one. */
function connectionsOf({ instances }: Site): string[] {
  return instances.flatMap((each) => each.connections()).map(({ local }) => `${local.address}:${local.port}`)
}

function repeatedRunsOf({ instances }: Site): number {
  return instances.reduce((sum, { repeatedRuns }) => sum + repeatedRuns, 0)
}

async function describePositions(site: Site): Promise<string> {
  const leaders = (await site.leaders()).map(({ name }) => name)
  const uses = site.instances.map((each) => `${each.host.name} at ${site.hostsUsedBy(each).join('+') || 'no server'}`)
  return [`${leaders.join('+') || 'no server'} leads`, ...uses].join(', ')
}

async function remainingFaultsOf({ servers, instances }: Site): Promise<string[]> {
  const faults = instances.filter(({ isRunning }) => !isRunning).map(({ host }) => `${host.name} has crashed`)
  for (const server of servers) {
    if (!(await server.isReady())) faults.push(`${server.name} is not ready`)
    for (const other of servers)
      if (other !== server && !server.hasRouteTo(other)) faults.push(`${server.name} has no route to ${other.name}`)
  }
  return faults
}

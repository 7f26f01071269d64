// Faults of services and databases. Each begins at a chosen statement, while a branch of `stock` has rows locked.

import { comesTrue, patienceMs } from '../../../infra/servers/until.ts'
import type { Instance } from '../instance.ts'
import type { Layout } from '../layout.ts'
import type { Scenario, Scenarios } from '../scenario.ts'
import type { Site } from '../site.ts'

/** The default budget of 10 seconds, the 3 seconds that a database waits beyond it, and time to cause the fault. */
const budgetLimitMs = 15_500
const betweenFreezesMs = 2_000
const afterRepairMs = 5_000
/** Longer than `stuckAfterMs`, and shorter than a usual failover of a hosted database. */
const outageMs = 35_000

type Fault = (site: Site) => void | Promise<void>

/** Causes the fault just before `stock` sends this text to its database. */
function before(text: string, fault: Fault): Scenario['begin'] {
  return async (site, meters) => {
    // A second branch could be at any step, and the scenario would then measure another fault.
    const freezesAlone = async (): Promise<boolean> => {
      await site.stock.freezeBefore(text)
      if ((await meters.stock.nextSample()) === 1) return true
      site.stock.program.signal('SIGCONT')
      return false
    }
    if (!(await comesTrue(freezesAlone, patienceMs, betweenFreezesMs)))
      throw new Error(`The service stock never had exactly one branch with locks before "${text}".`)
    await fault(site)
    site.stock.program.signal('SIGCONT')
  }
}

const whileOpen = (fault: Fault): Scenario['begin'] => before('insert into book', fault)

function whilePrepared(fault: Fault): Scenario['begin'] {
  return (site, meters) => before(site.layout.stockDatabase ? 'xa commit' : 'commit prepared', fault)(site, meters)
}

const kill = ({ program }: Instance): Promise<void> => program.kill()

/** The machine fails, so its connections are not closed. */
async function vanish({ network }: Site, instance: Instance): Promise<void> {
  network.isolate(instance)
  await kill(instance)
}

/** Without acknowledgements, `stock` sends only the first packets of its next statement, and receives no result. */
async function vanishWithinStatement(site: Site): Promise<void> {
  const { network, stock } = site
  const { address } = site.database('stock').host
  network.drop('all', stock)
  stock.program.signal('SIGCONT')
  await comesTrue(() => stock.host.sockets().some((each) => each.remote.address === address && each.isRetransmitting))
  await vanish(site, stock)
}

async function restartInstances({ network, instances }: Site): Promise<void> {
  network.heal()
  await Promise.all(instances.filter(({ isRunning }) => !isRunning).map((instance) => instance.restart()))
}

async function recoverStock(site: Site): Promise<void> {
  const database = site.database('stock')
  if ((await database.preparedBranches()) === 0) throw new Error('No branch is prepared before the recovery.')
  const args = ['service', 'recover', 'stock', '--database', site.databaseUrl('stock')]
  const { exitCode, output } = await site.verdict(args, { VERDICT_NATS_URL: site.token('stock') })
  site.network.log('desk', output)
  if (exitCode !== 0 || (await database.preparedBranches()) > 0) throw new Error(`The recovery failed:\n${output}`)
  await restartInstances(site)
}

/** All machines stop at once, and their disks keep only what has been flushed. */
async function cutPower(site: Site): Promise<void> {
  const { servers, instances, databases, disks } = site
  const hosts = [...servers, ...instances, ...databases].map(({ host }) => host)
  for (const host of hosts) host.signalAll('SIGSTOP')
  await Promise.all(disks.map((disk) => disk.capture()))
  for (const host of hosts) host.signalAll('SIGKILL')
  await Promise.all([...servers.map((each) => each.kill()), ...databases.map((each) => each.kill())])
  await Promise.all(disks.map((disk) => disk.revert()))
}

async function restorePower(site: Site): Promise<void> {
  for (const server of site.servers) server.start()
  await Promise.all(site.databases.map((database) => database.restart()))
  await restartInstances(site)
}

const untilRepaired = { mayPause: 'until repaired', mayLock: { afterRepairMs } } as const
const instanceDown = { mayPause: 'until repaired', end: restartInstances } as const
const untilBudget = { ...instanceDown, mayLock: budgetLimitMs, lastsMs: budgetLimitMs + 1_000 } as const

/** The scenarios that run on each kind of database. */
function databaseScenarios(prefix: string, layout: Layout): Scenarios {
  return {
    [`${prefix}-down`]: {
      ...untilRepaired,
      layout,
      lastsMs: outageMs,
      begin: whilePrepared((site) => site.database('stock').kill()),
      end: (site) => site.database('stock').restart(),
    },
    [`${prefix}-vanish-in-statement`]: { ...untilBudget, layout, begin: before('large_value', vanishWithinStatement) },
    [`${prefix}-vanish-in-result`]: { ...untilBudget, layout, begin: before('large_result', vanishWithinStatement) },
    [`${prefix}-service-stays-away`]: {
      ...untilRepaired,
      layout,
      statusSays: /verdict service recover/,
      begin: whilePrepared(({ stock }) => kill(stock)),
      end: recoverStock,
    },
    [`${prefix}-one-instance-vanishes`]: {
      ...untilBudget,
      layout: { ...layout, instances: 2 },
      mayPause: budgetLimitMs,
      begin: whilePrepared((site) => vanish(site, site.stock)),
    },
  }
}

const scenarios: Scenarios = {
  'caller-killed': { ...instanceDown, mayLock: 5_000, begin: whileOpen(({ orders }) => kill(orders)) },
  'caller-vanishes': { ...untilBudget, begin: whileOpen((site) => vanish(site, site.orders)) },
  'service-killed-open': { ...untilBudget, begin: whileOpen(({ stock }) => kill(stock)) },
  'service-killed-prepared': { ...instanceDown, ...untilRepaired, begin: whilePrepared(({ stock }) => kill(stock)) },
  'majority-lost': {
    mayPause: 'until repaired',
    begin: before('prepare transaction', ({ network, a, b }) => {
      network.isolate(a)
      network.isolate(b)
    }),
  },
  ...databaseScenarios('postgres', {}),
  ...databaseScenarios('mariadb', { stockDatabase: 'MariaDB' }),
  ...databaseScenarios('mysql', { stockDatabase: 'MySQL' }),
  failover: {
    mayPause: 'until repaired',
    layout: { hasStandby: true },
    lastsMs: outageMs,
    changesSite: true,
    // An attempt to connect to the old primary may just have begun, and takes five seconds to fail.
    mayLock: { afterRepairMs: afterRepairMs + 5_000 },
    begin: whilePrepared(async (site) => {
      const primary = site.database('stock')
      primary.host.namespace.ip('address flush dev eth0') // the repair of the network does not bring the host back
      await primary.kill()
    }),
    end: (site) => site.promoteStandby(),
  },
  'power-cut': {
    mayPause: 'until repaired',
    layout: { hasDisks: true },
    begin: whilePrepared(cutPower),
    end: restorePower,
  },
}

/** The breakpoint catches a branch at any rate, so a light load is enough. */
const load = { pace: { perSecond: 2 } }

export const lockScenarios: Scenarios = Object.fromEntries(
  Object.entries(scenarios).map(([name, scenario]) => [name, { ...scenario, load }]),
)

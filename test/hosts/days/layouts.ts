// The main faults and procedures again, on other sites and under other loads.
import type { Day, Days } from '../day.ts'
import { followsLeader, type Layout } from '../layout.ts'
import type { LoadOptions } from '../load.ts'
import { restartEachServer, transferRepeatedly } from '../procedures.ts'

const main = {
  'leader-down': { begin: ({ network, c }) => network.isolate(c) },
  'leader-cut-from-peers': {
    begin: ({ network, servers, c }) => network.cut(c, ...servers.filter((server) => server !== c)),
  },
  'followers-apart': { begin: ({ network, a, b }) => network.cut(a, b) },
  'rolling-restart': { failsNoOrder: true, begin: restartEachServer },
  transfers: { failsNoOrder: true, begin: transferRepeatedly },
} satisfies Days

/** All main days, with a prefix in their names and these settings. */
function mainDays(prefix: string, settings: Partial<Day>): Days {
  return Object.fromEntries(Object.entries(main).map(([name, day]) => [`${prefix}-${name}`, { ...day, ...settings }]))
}

/** If the services do not follow the leader, commits must only resume by themselves after a server has failed. */
function mixedDays(prefix: string, layout: Layout): Days {
  const positions = { leader: 'c', orders: 'c', stock: 'b' } as const
  const limit = followsLeader(layout) ? {} : { mayPause: 30_000 }
  return {
    [`${prefix}-leader-down`]: { ...main['leader-down'], layout, positions, ...limit },
    [`${prefix}-rolling-restart`]: { ...main['rolling-restart'], layout },
    [`${prefix}-transfers`]: { ...main.transfers, layout },
  }
}

const bothKinds: LoadOptions = { kinds: ['route', 'operation'] }
const busy: LoadOptions = { ...bothKinds, pace: { perSecond: 30 } }
const twoInstances: Partial<Day> = {
  layout: { instances: 2 },
  positions: { leader: 'c', orders: 'a', stock: 'a', orders2: 'b', stock2: 'b' },
  load: bothKinds,
}

const upgrade: Day = {
  failsNoOrder: true,
  changesSite: true,
  async begin(site) {
    for (const server of site.servers) server.launcher = site.launcher
    await restartEachServer(site)
  },
}

export const layoutDays: Days = {
  ...mainDays('busy', { load: busy }),
  // The fault lasts longer than a lease, which is 10 seconds.
  ...mainDays('clients', { holders: 100, lastsMs: 15_000 }),
  ...mainDays('delay', { layout: { delayMs: 20 } }),
  ...mainDays('balancer', { layout: { hasBalancer: true } }),
  ...mainDays('five', { layout: { servers: 5 } }),
  'five-two-down': {
    layout: { servers: 5 },
    begin({ network, a, c }) {
      network.isolate(a)
      network.isolate(c)
    },
  },
  ...mainDays('instances', twoInstances),
  'instances-follower-cut-off': { ...twoInstances, begin: ({ network, a, b, c }) => network.cut(b, a, c) },
  'instances-calls-leader-down': {
    ...twoInstances,
    ...main['leader-down'],
    load: { kinds: ['operation'] },
    lastsMs: 15_000,
    countsSlowOrders: true,
  },
  ...mixedDays('old-services', { hasPreviousServices: true }),
  ...mixedDays('old-servers', { previousServers: ['a', 'b', 'c'] }),
  ...mixedDays('one-old-server', { previousServers: ['a'] }),
  ...mixedDays('v05-services', { release: '0.5.0', hasPreviousServices: true }),
  ...mixedDays('v05-servers', { release: '0.5.0', previousServers: ['a', 'b', 'c'] }),
  ...mixedDays('one-v05-server', { release: '0.5.0', previousServers: ['a'] }),
  'rolling-upgrade': { ...upgrade, layout: { previousServers: ['a', 'b', 'c'] } },
  // The image of 0.5.0 has another nats-server, so two versions of it form one cluster during the upgrade.
  'rolling-upgrade-with-nats': {
    ...upgrade,
    layout: { release: '0.5.0', previousServers: ['a', 'b', 'c'], previousNats: '2.10.27' },
  },
}

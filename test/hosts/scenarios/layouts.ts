// The main faults and procedures again, on other sites and under other loads.

import { followsLeader, type Layout } from '../layout.ts'
import type { LoadOptions } from '../load.ts'
import { restartEachServer, transferRepeatedly } from '../procedures.ts'
import type { Scenario, Scenarios } from '../scenario.ts'

const main = {
  'leader-down': { begin: ({ network, c }) => network.isolate(c) },
  'leader-cut-from-peers': {
    begin: ({ network, servers, c }) => network.cut(c, ...servers.filter((server) => server !== c)),
  },
  'followers-apart': { begin: ({ network, a, b }) => network.cut(a, b) },
  'rolling-restart': { failsNoOrder: true, begin: restartEachServer },
  transfers: { failsNoOrder: true, begin: transferRepeatedly },
} satisfies Scenarios

/** All main scenarios, with a prefix in their names and these settings. */
function mainScenarios(prefix: string, settings: Partial<Scenario>): Scenarios {
  return Object.fromEntries(
    Object.entries(main).map(([name, scenario]) => [`${prefix}-${name}`, { ...scenario, ...settings }]),
  )
}

/** If the services do not follow the leader, commits must only resume by themselves after a server has failed. */
function mixedScenarios(prefix: string, layout: Layout): Scenarios {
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
const twoInstances: Partial<Scenario> = {
  layout: { instances: 2 },
  positions: { leader: 'c', orders: 'a', stock: 'a', orders2: 'b', stock2: 'b' },
  load: bothKinds,
}

const upgrade: Scenario = {
  failsNoOrder: true,
  changesSite: true,
  async begin(site) {
    for (const server of site.servers) server.launcher = site.launcher
    await restartEachServer(site)
  },
}

export const layoutScenarios: Scenarios = {
  ...mainScenarios('busy', { load: busy }),
  // The fault lasts longer than a lease, which is 10 seconds.
  ...mainScenarios('clients', { holders: 100, lastsMs: 15_000 }),
  ...mainScenarios('delay', { layout: { delayMs: 20 } }),
  ...mainScenarios('balancer', { layout: { hasBalancer: true } }),
  ...mainScenarios('five', { layout: { servers: 5 } }),
  'five-two-down': {
    layout: { servers: 5 },
    begin({ network, a, c }) {
      network.isolate(a)
      network.isolate(c)
    },
  },
  ...mainScenarios('instances', twoInstances),
  'instances-follower-cut-off': { ...twoInstances, begin: ({ network, a, b, c }) => network.cut(b, a, c) },
  'instances-calls-leader-down': {
    ...twoInstances,
    ...main['leader-down'],
    load: { kinds: ['operation'] },
    lastsMs: 15_000,
    countsSlowOrders: true,
  },
  ...mixedScenarios('old-services', { hasPreviousServices: true }),
  ...mixedScenarios('old-servers', { previousServers: ['a', 'b', 'c'] }),
  ...mixedScenarios('one-old-server', { previousServers: ['a'] }),
  ...mixedScenarios('v05-services', { release: '0.5.0', hasPreviousServices: true }),
  ...mixedScenarios('v05-servers', { release: '0.5.0', previousServers: ['a', 'b', 'c'] }),
  ...mixedScenarios('one-v05-server', { release: '0.5.0', previousServers: ['a'] }),
  'rolling-upgrade': { ...upgrade, layout: { previousServers: ['a', 'b', 'c'] } },
  'rolling-upgrade-from-v09': { ...upgrade, layout: { release: '0.9.0', previousServers: ['a', 'b', 'c'] } },
  'rolling-upgrade-from-v08': { ...upgrade, layout: { release: '0.8.0', previousServers: ['a', 'b', 'c'] } },
  'rolling-upgrade-from-v07': { ...upgrade, layout: { release: '0.7.0', previousServers: ['a', 'b', 'c'] } },
  'rolling-upgrade-from-v06': { ...upgrade, layout: { release: '0.6.0', previousServers: ['a', 'b', 'c'] } },
  // The image of 0.5.0 has another nats-server, so two versions of it form one cluster during the upgrade.
  'rolling-upgrade-with-nats': {
    ...upgrade,
    layout: { release: '0.5.0', previousServers: ['a', 'b', 'c'], previousNats: '2.10.27' },
  },
}

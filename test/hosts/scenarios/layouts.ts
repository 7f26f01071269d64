// The main faults and procedures again, on other sites and under other loads.

import type { Layout } from '../layout.ts'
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

function mixedScenarios(prefix: string, layout: Layout): Scenarios {
  const positions = { leader: 'c', orders: 'c', stock: 'b' } as const
  return {
    [`${prefix}-leader-down`]: { ...main['leader-down'], layout, positions },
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

/** Upgrades the servers one by one, rolls them back, and upgrades them again. */
const upgrade: Scenario = {
  failsNoOrder: true,
  changesSite: true,
  async begin(site) {
    for (const launcher of [site.launcher, site.a.launcher, site.launcher]) {
      for (const server of site.servers) server.launcher = launcher
      await restartEachServer(site)
    }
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
  'rolling-upgrade': { ...upgrade, layout: { previousServers: ['a', 'b', 'c'] } },
  'rolling-upgrade-old-services': {
    ...upgrade,
    layout: { previousServers: ['a', 'b', 'c'], hasPreviousServices: true },
  },
  // An upgrade can bring another series of nats-server, so that two versions of it form one cluster for a while.
  'rolling-upgrade-with-nats': {
    ...upgrade,
    layout: { previousServers: ['a', 'b', 'c'], previousNats: '2.10.27' },
  },
}

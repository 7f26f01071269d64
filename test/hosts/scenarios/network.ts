// Faults of the network. Services follow the leader, so scenarios that differ only in the first servers differ only for
// releases that do not follow.
import type { Positions } from '../arrange.ts'
import { flap } from '../procedures.ts'
import type { Scenarios } from '../scenario.ts'

const allAtA: Positions = { leader: 'a', orders: 'a', stock: 'a' }
const allAtC: Positions = { leader: 'c', orders: 'c', stock: 'c' }
const servicesAtA: Positions = { leader: 'c', orders: 'a', stock: 'a' }

export const networkScenarios: Scenarios = {
  'link-down-bystander': {
    positions: { leader: 'b', orders: 'a', stock: 'a' },
    begin: ({ network, c }) => network.unplug(c),
  },
  'link-down-leader': { begin: ({ network, c }) => network.unplug(c) },
  'link-down-of-stock': { begin: ({ network, b }) => network.unplug(b) },
  'blackhole-of-orders': { begin: ({ network, a }) => network.isolate(a) },
  'blackhole-of-all': { positions: allAtA, begin: ({ network, a }) => network.isolate(a) },
  'one-way-leader-mute': { begin: ({ network, c }) => network.drop(c, 'all') },
  'one-way-to-peer': { positions: servicesAtA, begin: ({ network, a, c }) => network.drop(c, a) },
  'two-servers-apart': { begin: ({ network, a, b }) => network.cut(a, b) },
  'cut-from-peers': { begin: ({ network, a, b, c }) => network.cut(b, a, c) },
  'service-reaches-one': { begin: ({ network, stock, b, c }) => network.cut(stock, b, c) },
  'service-cut-off': { mayPause: 'until repaired', begin: ({ network, stock }) => network.isolate(stock) },
  'leader-cut-from-peers': { positions: allAtC, begin: ({ network, a, b, c }) => network.cut(c, a, b) },
  'leader-apart-services-there': { positions: servicesAtA, begin: ({ network, a, c }) => network.cut(a, c) },
  'leader-apart-services-split': {
    positions: { leader: 'c', orders: 'a', stock: 'c' },
    begin: ({ network, a, c }) => network.cut(a, c),
  },
  'leader-apart-services-elsewhere': {
    positions: { leader: 'c', orders: 'b', stock: 'c' },
    begin: ({ network, a, c }) => network.cut(a, c),
  },
  'stock-cut-from-leader': { positions: allAtC, begin: ({ network, stock, c }) => network.cut(stock, c) },
  'each-reaches-another': {
    positions: allAtC,
    begin({ network, orders, stock, a, b, c }) {
      network.cut(orders, b, c)
      network.cut(stock, a, c)
    },
  },
  // a and b are a majority, and both services reach a. But c goes on leading, and orders cannot hear it.
  'majority-without-leader': {
    positions: servicesAtA,
    mayPause: 'until repaired',
    begin({ network, orders, a, b, c }) {
      network.cut(orders, b, c)
      network.cut(a, c)
    },
  },
  'flapping-between-followers': { begin: (site) => flap(site, site.a, site.b) },
  'flapping-to-leader': { begin: (site) => flap(site, site.a, site.c) },
  'flapping-of-stock': { positions: allAtC, begin: (site) => flap(site, site.stock, site.c) },
  'packet-loss': { tools: ['nft'], lastsMs: 15_000, begin: ({ network }) => network.losePackets(3) },
  'calls-leader-down': {
    positions: allAtC,
    load: { kinds: ['operation'] },
    begin: ({ network, c }) => network.isolate(c),
  },
}

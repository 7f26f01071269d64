// Scenarios that are written as links. `a-b` is cut, `a:b` loses what a sends to b, and `a-b,stock-c` are two cuts. The
// server c leads.
import type { Scenario } from '../scenario.ts'

const links = ['a-b', 'a-c', 'b-c', 'orders-a', 'orders-b', 'orders-c', 'stock-a', 'stock-b', 'stock-c']
const oneFault = /^(a|b|c|orders|stock)[-:](?!\1$)(a|b|c|orders|stock)$/

/** The 27 single faults: each link is cut, or loses one of its two directions. */
export const singleFaults: readonly string[] = links.flatMap((link) => [
  link,
  link.replace('-', ':'),
  link.split('-').reverse().join(':'),
])

/** The pairs of cuts, without those that differ from another only by swapping the two followers. */
export const pairsOfCuts: readonly string[] = links
  .flatMap((one, index) => links.slice(index + 1).map((other) => `${one},${other}`))
  .filter((pair) => pair <= withFollowersSwapped(pair))

function withFollowersSwapped(pair: string): string {
  return pair
    .split(',')
    .map((link) => (link === 'a-b' ? link : link.replace(/\b[ab]\b/, (name) => (name === 'a' ? 'b' : 'a'))))
    .sort((one, other) => links.indexOf(one) - links.indexOf(other))
    .join()
}

/** The scenario of this name, or undefined if the name is not a list of links. */
export function scenarioOfLinks(name: string): Scenario | undefined {
  const faults = name.split(',')
  if (!faults.every((fault) => oneFault.test(fault))) return undefined
  return {
    begin(site) {
      for (const fault of faults) {
        const [from = '', to = ''] = fault.split(/[-:]/)
        if (fault.includes(':')) site.network.drop(site.host(from), site.host(to))
        else site.network.cut(site.host(from), site.host(to))
      }
    },
  }
}

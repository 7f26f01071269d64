import type { Scenario, Scenarios } from './scenario.ts'
import { degradedScenarios } from './scenarios/degraded.ts'
import { layoutScenarios } from './scenarios/layouts.ts'
import { pairsOfCuts, scenarioOfLinks, singleFaults } from './scenarios/links.ts'
import { lockScenarios } from './scenarios/locks.ts'
import { machineScenarios } from './scenarios/machines.ts'
import { networkScenarios } from './scenarios/network.ts'
import { operationScenarios } from './scenarios/operations.ts'

export const namedScenarios: Scenarios = {
  ...networkScenarios,
  ...machineScenarios,
  ...operationScenarios,
  ...lockScenarios,
  ...degradedScenarios,
  ...layoutScenarios,
}

/** What the check of a release candidate runs. Scenarios of one layout are adjacent, so that they share a site. */
const candidateScenarios = [
  // Each kind of link to the leader c is cut. The link from a follower is also cut in each direction alone.
  'a-c',
  'a:c',
  'c:a',
  'orders-c',
  'stock-c',
  'link-down-leader',
  'majority-without-leader',
  'frozen-leader',
  'kill-supervisor',
  'wiped-volume',
  'rotated-secret',
  'busy-rolling-restart',
  'caller-vanishes',
  'service-killed-prepared',
  'majority-lost',
  'postgres-vanish-in-statement',
  'mysql-down',
  'power-cut',
  'five-two-down',
  'old-services-leader-down',
  'rolling-upgrade',
]

/** Names that stand for several scenarios. */
const families = new Map<string, readonly string[]>([
  ['each-link', singleFaults],
  ['each-two-links', pairsOfCuts],
  [
    'locks',
    ['kill-supervisor', 'blackhole-of-all', 'stock-c', ...Object.keys({ ...lockScenarios, ...degradedScenarios })],
  ],
  ['candidate', candidateScenarios],
  ['all', [...singleFaults, ...pairsOfCuts, ...Object.keys(namedScenarios)]],
])

/** Replaces each name of a family with the names of its scenarios. */
export function expandFamilies(names: readonly string[]): string[] {
  return names.flatMap((name) => families.get(name) ?? name)
}

/** @throws Error if there is no such scenario. */
export function scenarioNamed(name: string): Scenario {
  const scenario = Object.hasOwn(namedScenarios, name) ? namedScenarios[name] : scenarioOfLinks(name)
  if (scenario === undefined) throw new Error(`There is no scenario ${name}. The option --list prints their names.`)
  return scenario
}

import type { Day, Days } from './day.ts'
import { degradedDays } from './days/degraded.ts'
import { layoutDays } from './days/layouts.ts'
import { dayOfLinks, pairsOfCuts, singleFaults } from './days/links.ts'
import { lockDays } from './days/locks.ts'
import { machineDays } from './days/machines.ts'
import { networkDays } from './days/network.ts'
import { operationDays } from './days/operations.ts'

export const namedDays: Days = {
  ...networkDays,
  ...machineDays,
  ...operationDays,
  ...lockDays,
  ...degradedDays,
  ...layoutDays,
}

/** Names that stand for several days. */
const families = new Map<string, readonly string[]>([
  ['each-link', singleFaults],
  ['each-two-links', pairsOfCuts],
  ['locks', ['kill-supervisor', 'blackhole-of-all', 'stock-c', ...Object.keys({ ...lockDays, ...degradedDays })]],
  ['all', [...singleFaults, ...pairsOfCuts, ...Object.keys(namedDays)]],
])

/** Replaces each name of a family with the names of its days. */
export function expandFamilies(names: readonly string[]): string[] {
  return names.flatMap((name) => families.get(name) ?? name)
}

/** @throws Error if there is no such day. */
export function dayNamed(name: string): Day {
  const day = Object.hasOwn(namedDays, name) ? namedDays[name] : dayOfLinks(name)
  if (day === undefined) throw new Error(`There is no day ${name}. The option --list prints their names.`)
  return day
}

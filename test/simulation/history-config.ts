import type { SeededRandom } from '@verdict/runtime/simulated'
import type { Workload } from './clients.ts'
import { drawFaultRates, type FaultRates } from './fault-rates.ts'
import { hasHooks, hooksName } from './statement-hooks.ts'
import type { Size } from './system.ts'

/**
 * Share of histories in which clients send several branch lists for one id while leaders crash. Each alone is too rare
 * to coincide with the others.
 */
const twoListsShare = 0.25

/** What the seed decides about one history, except the settings of its roles. */
export interface HistoryConfig {
  readonly size: Size
  readonly workload: Workload
  readonly faultRates: FaultRates
  /** How long faults are injected. */
  readonly faultPeriodMs: number
}

/** Values that replace those drawn from the seed, by name. */
export type Overrides = readonly (readonly [name: string, value: number])[]

/** The name that gives a history of any kind this many replicas, each with its own NATS server. */
export const serversName = 'servers'

/** The name of the share of clients that use the short path. */
const shortPathName = 'shortPath'

/** The name that lets the leader hold decisions (`Size.batches`). */
export const batchesName = 'batches'

/** The name that gives the group the previous format (`Size.oldFormat`). */
const oldFormatName = 'oldFormat'

/** Whether histories of every kind take a value of this name. */
export function isCommonName(name: string): boolean {
  return [serversName, shortPathName, batchesName, hooksName, oldFormatName].includes(name)
}

/** Applies the given values that histories of every kind take. */
export function withCommonValues(size: Size, given: Overrides = []): Size {
  const values = Object.fromEntries(given)
  const { [serversName]: servers = 0, [shortPathName]: shortPath, [batchesName]: batches } = values
  const { [oldFormatName]: oldFormat } = values
  return {
    ...size,
    ...(shortPath && { shortPath }),
    ...(batches && { batches }),
    ...(oldFormat && { oldFormat }),
    ...(hasHooks(given) && { hooks: 1 }),
    ...(servers > 0 && { replicas: servers, hasServers: true }),
  }
}

/** @throws Error when there is no value of that name. */
export function drawConfig(random: SeededRandom, given: Overrides = []): HistoryConfig {
  const drawn = drawMix(random)
  const of = <Part extends object>(part: Part): Part => ({
    ...part,
    ...Object.fromEntries(given.filter(([name]) => name in part)),
  })
  const { faultRates, workload, size } = drawn
  const unknown = given.find(
    ([name]) => !isCommonName(name) && ![faultRates, workload, size].some((part) => name in part),
  )
  if (unknown !== undefined)
    throw new Error(`There is no fault and no value of the workload or the size named ${unknown[0]}.`)
  return { ...drawn, faultRates: of(faultRates), workload: of(workload), size: withCommonValues(of(size), given) }
}

function drawMix(random: SeededRandom): HistoryConfig {
  const drawn = draw(random)
  if (!random.chance(twoListsShare)) return drawn
  const { workload, faultRates, size } = drawn
  return {
    ...drawn,
    size: { ...size, clients: Math.max(2, size.clients) },
    workload: { ...workload, kept: 1, fickle: 0.6, overlapping: 0.5, oneShots: 0.7, lone: 0 },
    faultRates: {
      ...faultRates,
      leaderDiesAtVote: random.between(0.1, 0.5),
      failover: random.pick([0, 0.4]),
    },
  }
}

function draw(random: SeededRandom): HistoryConfig {
  return {
    faultRates: drawFaultRates(random.fork('weather')),
    size: {
      replicas: random.chance(0.85) ? 3 : 5,
      paxos: 0,
      banks: random.pick([2, 2, 2, 3, 3, 4, 5]),
      instances: random.integer(1, 3),
      clients: random.integer(1, 4),
      logins: 0,
      ordersPerSecond: random.pick([0, 0, 0.5, 3]),
      changesPerSecond: 0,
      backupsPerSecond: 0,
    },
    workload: {
      transactions: random.integer(3, 10),
      oneShots: random.pick([0, 0.5, 1]),
      lone: random.pick([0, 0.3, 1]),
      wide: random.pick([0, 0.3]),
      split: random.pick([0, 0.5]),
      glances: random.pick([0, 0.2, 0.8]),
      audits: random.pick([0, 0.2]),
      writingAudits: 0,
      kept: random.pick([0, 0.5, 1]),
      overlapping: random.pick([0, 0.5]),
      ordered: random.pick([0, 0.5]),
      serializable: random.pick([0, 0.5]),
      careless: random.pick([0, 0.3]),
      fickle: random.pick([0, 0, 0.5]),
      applied: random.pick([0, 0.5]),
      budgetMs: random.pick([300, 4_000]),
      late: random.pick([0, 0, 0.4]),
      idle: random.pick([0, 0, 0.2]),
      mixed: random.pick([0, 0.3]),
      guarded: 0,
      deferring: 0,
      faultyJobs: 0,
      locked: 1,
      announcements: random.pick([0, 0, 0.3]),
      unseen: random.pick([0, 0, 0, 0.1]),
    },
    faultPeriodMs: random.chance(0.85) ? random.integer(1_000, 12_000) : random.integer(12_000, 40_000),
  }
}

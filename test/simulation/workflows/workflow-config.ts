import type { SeededRandom } from '@verdict/runtime/simulated'
import { drawFaultRates, type FaultRates, lossless, type PromotionFaultRates } from '../fault-rates.ts'
import { isCommonName, type Overrides, withCommonValues } from '../history-config.ts'
import { drawRoleSettings, type RoleSettings } from '../role-settings.ts'
import { bankNames, type Size } from '../system.ts'
import { drawMix, type Mix } from './plan.ts'
import type { WorkflowOptions } from './workflow-workload.ts'

type Rates = FaultRates & PromotionFaultRates

/** What the seed decides about one history of workflows. */
export interface WorkflowConfig {
  readonly size: Size
  readonly mix: Mix
  readonly workload: WorkflowOptions
  readonly roles: RoleSettings
  readonly rates: Rates
  /** Whether there are no faults and no conflicts. */
  readonly isUndisturbed: boolean
  readonly faultPeriodMs: number
}

/** @throws Error when a given value is not the rate of a fault */
export function drawWorkflowConfig(random: SeededRandom, given: Overrides = []): WorkflowConfig {
  const weather = random.pick(['none', 'aimed', 'aimed', 'aimed', 'all', 'all', 'all'] as const)
  const drawn = drawRates(random.fork('rates'), weather)
  const givenRates = given.filter(([name]) => !isCommonName(name))
  const unknown = givenRates.find(([name]) => !(name in drawn) || name in lossless)
  if (unknown !== undefined) throw new Error(`Histories of workflows have no fault named ${unknown[0]}.`)
  const mix = drawMix(random.fork('mix'))
  const roles = drawRoleSettings(random.fork('roles'), { budgetMs: 2_000, deferring: 1, faultyJobs: 0 })
  const size: Size = {
    replicas: random.pick([1, 3]),
    banks: random.pick([2, 3]),
    instances: random.pick([1, 2]),
    hooks: random.pick([0, 1]),
    shortPath: random.pick([0, 1]),
    clients: 1,
    paxos: 0,
    logins: 0,
    ordersPerSecond: 0,
    changesPerSecond: 0,
    backupsPerSecond: 0,
  }
  const common = withCommonValues(size, given)
  return {
    size: common,
    mix,
    workload: { workflows: random.integer(2, 5), scheduledAt: random.pick([undefined, bankNames[0]]) },
    // Short pauses between background tasks cost much run time.
    roles: { ...roles, participant: { ...roles.participant, sweepMs: 5_000, idleMs: 30_000 }, raft: {} },
    rates: { ...drawn, ...Object.fromEntries(givenRates) },
    isUndisturbed: weather === 'none' && givenRates.length === 0 && mix.sharing === 0 && !common.hasServers,
    faultPeriodMs: random.integer(3_000, 8_000),
  }
}

function drawRates(random: SeededRandom, weather: 'none' | 'aimed' | 'all'): Rates {
  const all: Rates = {
    ...drawFaultRates(random),
    ...lossless,
    away: 0,
    lateCopies: 0,
    wallOffMs: 0, // the history sets the wall clocks, so that a schedule is soon due
    instanceRenewed: random.pick([0, 0.5]),
    lateBranch: random.pick([0, 0.3]),
    faultAtPromotion: random.pick([0.05, 0.15, 0.3]),
    maxDownMs: random.pick([300, 3_000]),
  }
  if (weather === 'all') return all
  const { lateBranch, faultAtPromotion, maxDownMs } = all
  const none = { ...all, ...Object.fromEntries(Object.keys(all).map((name) => [name, 0])), maxDelayMs: 1, maxDownMs }
  return weather === 'none' ? none : { ...none, lateBranch, faultAtPromotion }
}

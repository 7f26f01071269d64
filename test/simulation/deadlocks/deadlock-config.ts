import { defaultSettings } from '@verdict/coordinator'
import type { SeededRandom } from '@verdict/runtime/simulated'
import { type DetectorFaultRates, drawFaultRates, type FaultRates, lossless } from '../fault-rates.ts'
import { isCommonName, type Overrides } from '../history-config.ts'
import type { RoleSettings } from '../role-settings.ts'
import { bankNames, type Size } from '../system.ts'
import { drawPlans, type Plan } from './plans.ts'

type Rates = FaultRates & DetectorFaultRates

/** What the seed decides about one history of deadlocks. */
export interface DeadlockConfig {
  readonly size: Size
  readonly roles: RoleSettings
  /** The name of a second group, if the history has one. */
  readonly otherGroup: string | undefined
  readonly plans: readonly Plan[]
  readonly rates: Rates
  readonly isFaultless: boolean
  /** The longest time of a message to or from a database. */
  readonly maxLatencyMs: number
}

const faultlessShare = 0.6

/**
 * A history with given rates counts as one with faults.
 * @throws Error when a given value is not the rate of a fault
 */
export function drawDeadlockConfig(random: SeededRandom, given: Overrides = []): DeadlockConfig {
  const isFaultless = random.chance(faultlessShare) && given.length === 0
  const rates = drawRates(random.fork('rates'), isFaultless)
  const unknown = given.find(([name]) => !isCommonName(name) && (!(name in rates) || name in lossless))
  if (unknown !== undefined) throw new Error(`Histories of deadlocks have no fault named ${unknown[0]}.`)
  const services = bankNames.slice(0, 3)
  // Of two groups, the one with the lower id breaks a cycle.
  const otherGroup = random.pick([undefined, undefined, undefined, 'east', 'west'])
  const groups = ['main', ...(otherGroup === undefined ? [] : [otherGroup])]
  return {
    size: {
      replicas: isFaultless ? 1 : random.pick([1, 3]),
      banks: services.length,
      instances: random.pick([1, 2, 2, 3]),
      clients: groups.length,
      paxos: 0,
      logins: 0,
      ordersPerSecond: 0,
      changesPerSecond: 0,
      backupsPerSecond: 0,
    },
    roles: {
      keptEpochs: 10,
      coordinator: { epochMs: defaultSettings.epochMs },
      participant: { callsAtOnce: 0, idleMs: 5_000, inquireAfterMs: 2_000 },
      raft: {},
    },
    otherGroup,
    plans: drawPlans(random.fork('plans'), { services, groups, oneShots: random.pick([0, 0.5, 1]) }),
    rates: { ...rates, ...Object.fromEntries(given) },
    isFaultless,
    maxLatencyMs: random.pick([0.5, 3]),
  }
}

/** Half of the histories with faults have only those of messages. */
function drawRates(random: SeededRandom, isFaultless: boolean): Rates {
  const some = (most: number, share: number): number => (random.chance(share) ? random.between(0, most) : 0)
  const stormy: Rates = {
    ...drawFaultRates(random),
    ...lossless,
    away: 0,
    lateCopies: 0,
    maxDownMs: random.pick([100, 1_000]),
    detectionLost: some(0.4, 0.6),
    detectionLate: some(0.4, 0.6),
    leaderDiesAtDetection: some(0.2, 0.6),
    instanceDiesAtDetection: some(0.1, 0.4),
  }
  const none = {
    ...stormy,
    ...Object.fromEntries(Object.keys(stormy).map((name) => [name, 0])),
    maxDelayMs: 1,
    maxDownMs: stormy.maxDownMs,
  }
  if (isFaultless) return none
  if (random.chance(0.5)) return stormy
  const { loss, duplication, reordering, maxDelayMs, echo, detectionLost, detectionLate } = stormy
  return { ...none, loss, duplication, reordering, maxDelayMs, echo, detectionLost, detectionLate }
}

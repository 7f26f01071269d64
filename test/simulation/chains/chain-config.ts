import type { SeededRandom } from '@verdict/runtime/simulated'
import { type DelegationFaultRates, drawFaultRates, type FaultRates, lossless } from '../fault-rates.ts'
import { isCommonName, type Overrides } from '../history-config.ts'
import { drawRoleSettings, type RoleSettings } from '../role-settings.ts'
import type { Size } from '../system.ts'
import { drawTreeMix } from './call-tree.ts'
import type { ChainWorkloadOptions } from './chain-workload.ts'

type Rates = FaultRates & DelegationFaultRates

/** What the seed decides about one history of call chains. */
export interface ChainConfig {
  readonly size: Size
  readonly workload: ChainWorkloadOptions
  readonly roles: RoleSettings
  readonly rates: Rates
  /**
   * Whether the faults are so mild that every valid tree must commit: there are none, or messages are doubled and a few
   * delegations or results are lost.
   */
  readonly isMild: boolean
  /** How many delegations and results `delegationLost` may lose. */
  readonly maxLosses: number
  /** Faults stop after this time, or when the owners are done. */
  readonly faultPeriodMs: number
}

const mildShare = 0.3

/**
 * Share of the other histories in which processes and databases fail. In the rest only messages do, so that more trees
 * commit in spite of faults.
 */
const stormyShare = 0.55

/** Each loss delays a tree until the next repetition of a call. The budget of a mild history has room for these. */
const maxMildLosses = 3
const mildBudgetMs = 30_000

/**
 * Draws a history in which most calls are HTTP requests. Its instances fail more often, and forget ended branches
 * sooner. A mild history also has rolling restarts, which must not abort a tree.
 */
export function drawHttpConfig(random: SeededRandom, given: Overrides = []): ChainConfig {
  const config = drawChainConfig(random, given)
  const { size, workload, roles, rates, isMild } = config
  const own = random.fork('http')
  const some = (most: number): number => (own.chance(0.5) ? own.between(0, most) : 0)
  const faults = isMild
    ? { rollingRestart: 1 }
    : {
        requestLost: some(0.3),
        requestLate: some(0.3),
        answerLost: some(0.2),
        instanceFailsAtRequest: some(0.3),
        rollingRestart: some(1),
        // The replayer would deliver a request for which NATS has reported no responders, and no bus does that.
        echo: rates.instanceMoves > 0 ? 0 : rates.echo,
      }
  const mix = { ...workload.mix, http: own.pick([0.5, 1]), pausing: own.pick([0, 0.3]), wide: 0 }
  // An owner that runs in an instance would die with each restart.
  const owners = isMild && { tellers: size.clients, servingOwners: 0 }
  const settings = isMild ? { drainMs: 2 * mildBudgetMs } : { maxNotes: own.pick([1, 10_000]) }
  return {
    ...config,
    size: { ...size, instances: own.pick([2, 2, 3]) },
    workload: { ...workload, ...owners, mix: isMild ? { ...mix, http: 1 } : mix, treesPerOwner: own.integer(2, 4) },
    roles: { ...roles, participant: { ...roles.participant, ...settings } },
    rates: { ...rates, ...faults, ...Object.fromEntries(given) },
  }
}

/** Draws a history in which many calls refuse, and most are made in `allowRefusal` (rule C8). */
export function drawRefusalConfig(random: SeededRandom, given: Overrides = []): ChainConfig {
  const config = drawChainConfig(random, given)
  const own = random.fork('refusals')
  const refusals = { refusing: own.pick([0.2, 0.4]), allowing: own.pick([0.9, 1]), writing: own.pick([0.3, 0.8]) }
  const mix = { ...config.workload.mix, ...refusals, http: own.pick([0, 0.5]), unawaited: 0, wide: 0 }
  return { ...config, workload: { ...config.workload, mix, treesPerOwner: own.integer(2, 4) } }
}

/**
 * A history with given rates is never mild.
 * @throws Error when a given value is not the rate of a fault
 */
export function drawChainConfig(random: SeededRandom, given: Overrides = []): ChainConfig {
  const isMild = random.chance(mildShare) && given.length === 0
  const drawn = drawRates(random.fork('rates'), isMild)
  const unknown = given.find(([name]) => !isCommonName(name) && (!(name in drawn) || name in lossless))
  if (unknown !== undefined) throw new Error(`Histories of call chains have no fault named ${unknown[0]}.`)
  const mix = drawTreeMix(random.fork('mix'))
  const budgetMs = isMild ? mildBudgetMs : random.pick([1_500, 6_000, 12_000])
  const [tellers, servingOwners] = random.pick([
    [1, 0],
    [0, 1],
    [1, 1],
    [2, 0],
    [0, 2],
  ] as const)
  const roles = drawRoleSettings(random.fork('roles'), { budgetMs, deferring: mix.deferring, faultyJobs: 0 })
  // Short pauses between background tasks cost much run time, and have nothing to do with chains.
  const participant = {
    ...roles.participant,
    sweepMs: 5_000,
    idleMs: isMild || random.chance(0.8) ? mildBudgetMs : 1_000,
  }
  return {
    size: {
      replicas: random.pick([1, 1, 3]),
      banks: random.pick([3, 3, 4]),
      instances: random.pick([1, 2, 2, 2]),
      clients: tellers + servingOwners,
      paxos: 0,
      logins: 0,
      ordersPerSecond: 0,
      changesPerSecond: 0,
      backupsPerSecond: 0,
    },
    workload: { mix, tellers, servingOwners, budgetMs, treesPerOwner: random.integer(1, 2) },
    roles: { ...roles, participant, raft: {} },
    rates: { ...drawn, ...Object.fromEntries(given) },
    isMild,
    maxLosses: isMild ? maxMildLosses : Number.POSITIVE_INFINITY,
    faultPeriodMs: random.integer(1_500, 6_000),
  }
}

function drawRates(random: SeededRandom, isMild: boolean): Rates {
  const some = (most: number, share: number): number => (random.chance(share) ? random.between(0, most) : 0)
  const stormy: Rates = {
    ...drawFaultRates(random),
    ...lossless,
    away: 0,
    lateCopies: 0,
    instanceRenewed: some(0.5, 0.2),
    instanceMoves: some(1, 0.2),
    maxDownMs: random.pick([300, 2_000]),
    slowInstance: random.pick([0, 0.5, 1]),
    delegationLost: some(0.3, 0.4),
    delegationLate: some(0.3, 0.4),
    instanceDiesAtDelegation: some(0.2, 0.3),
    ownerDiesAtResult: some(0.2, 0.15),
    requestLost: 0,
    requestLate: 0,
    instanceFailsAtRequest: 0,
    rollingRestart: 0,
  }
  const none = {
    ...stormy,
    ...Object.fromEntries(Object.keys(stormy).map((name) => [name, 0])),
    maxDelayMs: 1,
    maxDownMs: stormy.maxDownMs,
  }
  if (isMild) return random.chance(0.5) ? none : { ...none, delegationLost: 0.3, duplication: random.pick([0, 0.3]) }
  if (random.chance(stormyShare)) return stormy
  const { loss, duplication, reordering, maxDelayMs, echo, slowInstance, delegationLost, delegationLate } = stormy
  return { ...none, loss, duplication, reordering, maxDelayMs, echo, slowInstance, delegationLost, delegationLate }
}

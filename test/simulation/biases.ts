import { lossless } from './fault-rates.ts'
import type { Overrides } from './history-config.ts'

/** A mix of faults and transactions in which a rare event is frequent. */
export interface Bias {
  readonly given: Overrides
  /** The first of the seeds. The mutants that name this mix fail at one of them. */
  readonly from: number
  readonly seeds: number
  /** Seeds that CI runs besides the first ones, because they reach a state or a fault that its other seeds lack. */
  readonly rareSeeds?: readonly number[]
}

const seeds = 25

/** Groups with a short retention. */
const forgetful = ['budgetMs', 300] as const

/** Clients that append to one setting. */
const appending = [
  ['guarded', 0.8],
  ['clients', 4],
  ['transactions', 10],
  ['lone', 0],
] as const

/**
 * Mixes that reach what few histories reach. CI runs the first seeds of each, and `npm run lab -- mutants` all of them
 * without the rules that they guard.
 */
export const biases = {
  'databases that another one replaces until their group has forgotten what it resolved': {
    given: [forgetful, ['switchedAway', 0.7], ['ordersPerSecond', 3], ['lone', 0]],
    from: 100_000,
    seeds: 2 * seeds,
  },
  'participants that are away while their prepared branches are ended by hand': {
    given: [forgetful, ['away', 0.6], ['endByHand', 0.3], ['lone', 0], ['oneShots', 0.2]],
    from: 10,
    seeds: 2 * seeds,
  },
  'databases that come back as a copy of their disk': {
    given: [
      forgetful,
      ['copyRestored', 0.5],
      ['lone', 0],
      ['transactions', 20],
      ['glances', 0],
      ['audits', 0],
      ['announcements', 0],
    ],
    from: 1,
    seeds,
  },
  'clients that mix up what they are in doubt of': {
    given: [
      ['mixed', 0.6],
      ['answerLost', 0.5],
      ['lone', 0.7],
      ['kept', 0],
      ['clients', 4],
    ],
    from: 1,
    seeds,
    rareSeeds: [3],
  },
  'clients that read in all banks, and write in one': {
    given: [
      ['audits', 0.8],
      ['writingAudits', 0.7],
      ['transactions', 10],
      ['glances', 0],
    ],
    from: 400_000,
    seeds,
    rareSeeds: [400_004],
  },
  'instances that end for a new release, and connections that move to other servers': {
    given: [
      ['instanceRenewed', 1],
      ['instanceMoves', 1],
      ['replicaMoves', 0.5],
    ],
    from: 300_000,
    seeds,
    rareSeeds: [300_003, 300_004],
  },
  // An instance detects another role by the replies of other instances. If these are late, both roles may prepare, so
  // nothing delays or loses them. A starting instance also checks the owners of the prepared branches, so no store goes
  // back to a state with branches that the instance could not see.
  'instances that log in as different roles': {
    given: [
      ['logins', 2],
      ['instances', 2],
      ['instancePause', 0],
      ['partition', 0],
      ['cutOneWay', 0],
      ['loss', 0],
      ['uncertainPrepare', 0],
      ['databaseAnswerLoss', 0],
      ['failover', 0],
      ['restore', 0],
      ['copyRestored', 0],
      ['switchedAway', 0],
    ],
    from: 1,
    seeds: 10,
  },
  'clients that defer calls': {
    given: [
      ['deferring', 0.8],
      ['transactions', 10],
      ['instances', 2],
    ],
    from: 1,
    seeds,
    rareSeeds: [3],
  },
  'jobs whose transactions have a late branch': {
    given: [
      ...Object.entries(lossless),
      ['deferring', 0.8],
      ['transactions', 10],
      ['lateBranch', 0.3],
      ['maxDownMs', 20_000],
    ],
    from: 1,
    seeds,
  },
  'jobs that hang, fail or have no handler beside healthy ones': {
    given: [
      ['faultyJobs', 0.4],
      ['deferring', 0.5],
      ['instanceCrash', 0.5],
    ],
    from: 1,
    seeds: 60, // few histories crash an instance during an attempt
  },
  'operators who change the members of the group': {
    given: [['changesPerSecond', 1.5]],
    from: 200_000,
    seeds,
    rareSeeds: [200_011, 200_012, 200_013],
  },
  'clients that add to a setting under a lock': {
    given: [...appending, ['locked', 1]],
    from: 1,
    seeds,
  },
  'clients that add to a setting that they have read': {
    given: [...appending, ['locked', 0]],
    from: 1,
    seeds,
  },
  'groups that lose all disks, and go on from a backup': {
    given: [
      ['backupsPerSecond', 2],
      ['transactions', 12],
      ['clients', 4],
      ['lone', 0],
      ['late', 0],
      ['glances', 0],
    ],
    from: 300_040,
    seeds: 15,
    rareSeeds: [300_044, 300_129],
  },
  'branches that wait for earlier commits after a lock': {
    given: [
      ['hooks', 1],
      ['clients', 4],
      ['oneShots', 0],
      ['lone', 0],
      ['lateBranch', 0.3],
      ['transactions', 10],
    ],
    from: 500_000,
    seeds,
  },
} as const satisfies Readonly<Record<string, Bias>>

/** Rates for histories of call chains, in which most first calls have two copies that both delegate. */
export const manyCopies: Overrides = [
  ['slowInstance', 1],
  ['delegationLost', 0.3],
]

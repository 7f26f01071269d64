import { defaultSettings } from '@verdict/coordinator'
import type { SeededRandom } from '@verdict/runtime/simulated'
import { drawFaultRates, type FaultRates, lossless, type SnapshotFaultRates } from '../fault-rates.ts'
import { isCommonName, type Overrides, serversName } from '../history-config.ts'
import { drawRoleSettings, type RoleSettings } from '../role-settings.ts'
import type { Size } from '../system.ts'

type Rates = FaultRates & SnapshotFaultRates

/**
 * Which faults a history has.
 * - `none`: every snapshot must open at its first attempt, although many wait for their turn.
 * - `readers`: only readers and their messages fail, so every write must commit within the bound.
 * - `aimed`: any process may fail at a step of a snapshot.
 * - `all`: there are also faults at random times.
 */
export type FaultLevel = 'none' | 'readers' | 'aimed' | 'all'

export interface SnapshotWorkloadOptions {
  readonly readers: number
  readonly snapshotsPerReader: number
  readonly writers: number
  readonly writesPerWriter: number
  /** Whether one more writer uses a second coordinator group. */
  readonly hasSecondGroup: boolean
}

/** What the seed decides about one history of snapshots. */
export interface SnapshotConfig {
  readonly size: Size
  readonly workload: SnapshotWorkloadOptions
  readonly roles: RoleSettings
  readonly rates: Rates
  readonly level: FaultLevel
  /**
   * Whether messages to and from a database take time. They are more than half of all events then, so most histories
   * save them.
   */
  readonly hasDatabaseLatency: boolean
}

/**
 * The time limit of a write, and of a snapshot that begins while there are faults. It has room for the pause after a
 * barrier that timed out.
 */
export const budgetMs = 1_800

/**
 * A history with given rates may have all faults.
 * @throws Error when a given value is not the rate of a fault
 */
export function drawSnapshotConfig(random: SeededRandom, given: Overrides = []): SnapshotConfig {
  const drawn = random.pick(['none', 'readers', 'readers', 'aimed', 'aimed', 'aimed', 'aimed', 'aimed', 'all'] as const)
  const level = given.length > 0 && drawn !== 'all' ? 'aimed' : drawn
  const rates = drawRates(random.fork('rates'), level)
  const unknown = given.find(([name]) => !isCommonName(name) && (!(name in rates) || name in lossless))
  if (unknown !== undefined) throw new Error(`Histories of snapshots have no fault named ${unknown[0]}.`)
  Object.assign(rates, Object.fromEntries(given))
  const roles = drawRoleSettings(random.fork('roles'), { budgetMs, deferring: 0, faultyJobs: 0 })
  const readers = level === 'none' ? random.integer(3, 5) : random.pick([1, 1, 2])
  return {
    size: {
      replicas: rates.leaderDeposed > 0 ? 3 : random.pick([1, 1, 1, 1, 3]),
      banks: random.pick([2, 2, 3]),
      instances: random.pick([1, 1, 2]),
      clients: readers,
      paxos: 0,
      logins: 0,
      ordersPerSecond: 0,
      changesPerSecond: 0,
      backupsPerSecond: 0,
    },
    workload: {
      readers,
      snapshotsPerReader: readers === 1 ? 2 : 1,
      writers: 2,
      writesPerWriter: level === 'none' ? 3 : 8,
      // The NATS of `verdict server` carries only one group.
      hasSecondGroup: level !== 'none' && random.chance(0.12) && given.every(([name]) => name !== serversName),
    },
    // Short pauses between background tasks cost much run time. With the default retention no record is deleted.
    roles: {
      keptEpochs: 10,
      coordinator: { ...roles.coordinator, resendMs: random.pick([100, 500]), epochMs: defaultSettings.epochMs },
      participant: {
        ...roles.participant,
        inquireAfterMs: random.pick([50, 500]),
        lockTimeoutMs: 3_000,
        inquiryPauseMs: 300,
        sweepMs: 5_000,
        idleMs: 30_000,
      },
      raft: { heartbeatMs: 100, electionTimeoutMinMs: 300, electionTimeoutMaxMs: 500 },
    },
    rates,
    level,
    hasDatabaseLatency: level !== 'none' && random.chance(0.25),
  }
}

function drawRates(random: SeededRandom, level: FaultLevel): Rates {
  const some = (most: number, share: number): number => (random.chance(share) ? random.between(0, most) : 0)
  const ofReaders = {
    stepLate: some(0.15, 0.4),
    pinLate: random.pick([0, 0.2, 0.3, 0.4]),
    heldLate: some(1, 0.3),
    stepLost: some(0.05, 0.25),
    stepRepeated: some(0.3, 0.25),
    readerFails: some(0.08, 0.3),
  }
  const aimed = {
    ...ofReaders,
    instanceFails: some(0.06, 0.25),
    leaderFails: some(0.3, 0.2),
    leaderDeposed: random.chance(0.08) ? 1 : 0,
    slowBarrier: 0.25,
    outcomeLate: some(0.6, 0.3),
    resolvedEarly: random.pick([0, 1]),
  }
  const all = { ...drawFaultRates(random), ...lossless, away: 0, lateCopies: 0, maxDownMs: 700, ...aimed }
  const zeros = Object.fromEntries(Object.keys(all).map((name) => [name, 0]))
  const none = { ...all, ...zeros, maxDelayMs: 1, maxDownMs: all.maxDownMs }
  return { none, readers: { ...none, ...ofReaders }, aimed: { ...none, ...aimed }, all }[level]
}

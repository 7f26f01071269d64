import type { SeededRandom } from '@verdict/runtime/simulated'
import type { RaftSettings } from '../../src/core/leader/settings.ts'
import type { ConsensusName } from '../../src/core/log/entry.ts'

/** Rates of faults: per second, or per message for faults of the network. */
export interface FaultRates {
  readonly crash: number
  readonly powerCut: number
  /** All replicas lose power at once. */
  readonly blackout: number
  readonly pause: number
  /** No message passes between two sides. */
  readonly partition: number
  /** Some replicas do not receive the messages of one, which receives theirs. */
  readonly cutOneWay: number
  /** No message passes between two replicas, or only in one direction. Both stay connected to all others. */
  readonly brokenLink: number
  /** A replica runs on an older copy of its disk for a while. */
  readonly oldCopy: number
  readonly slowDisk: number
  readonly clockRate: number
  /** Probability that a fault of one replica hits the leader. */
  readonly aimAtLeader: number
  /** Probability that a replica is hit when it is elected: before its first message, or between its first ones. */
  readonly faultAtElection: number
  /** Probability for each message that its sender dies while sending. */
  readonly dieSending: number
  readonly loss: number
  readonly duplication: number
  readonly reordering: number
  readonly maxDelayMs: number
  /** Longest duration of a fault: shorter or longer than an election. */
  readonly maxDownMs: number
  /** Rates per second of transfers and of changes of the membership. */
  readonly transfer: number
  readonly membershipChange: number
}

/** The configuration of one history, drawn from its seed: swarm testing (Groce and others, 2012). */
export interface HistoryConfig {
  readonly size: 3 | 5 | 7
  /** The shortest election time-out, from which all other times are derived. */
  readonly timeoutMs: number
  readonly settings: Partial<RaftSettings>
  readonly faultRates: FaultRates
  readonly clients: number
  readonly maxPauseMs: number
  readonly patienceMs: number
  /** Whether heartbeats may pause. Then clients are idle now and then for long enough. */
  readonly mayRest: boolean
  readonly reading: Reading
  /** Rate per second of replicas that are stopped properly and started again. */
  readonly restarts: number
}

/** How stores are read while replicas use them. */
export interface Reading {
  /** Rate per second of copies, and of readers that hang. */
  readonly copies: number
  readonly hangingReaders: number
  /** Short enough that copying to a slow disk takes longer. */
  readonly maxReaderMs: number
}

/** Draws the configuration of a history. The members of a group on Paxos do not change. */
export function drawHistoryConfig(random: SeededRandom, consensus: ConsensusName): HistoryConfig {
  const drawn = drawAny(random)
  return consensus === 'raft' ? drawn : { ...drawn, faultRates: { ...drawn.faultRates, membershipChange: 0 } }
}

function drawAny(random: SeededRandom): HistoryConfig {
  const timeoutMs = random.pick([60, 150, 500])
  const drawn: Omit<HistoryConfig, 'mayRest'> = {
    reading: drawReading(random.fork('reading'), timeoutMs),
    restarts: random.fork('restarts').pick([0, 1, 4]),
    size: random.pick([3, 3, 3, 5, 5, 7]),
    timeoutMs,
    settings: drawSettings(random, timeoutMs),
    faultRates: drawFaultRates(random, timeoutMs),
    clients: random.integer(2, 4),
    maxPauseMs: random.pick([0.1, 0.3, 0.6]) * timeoutMs,
    patienceMs: random.pick([0.2, 1, 4]) * timeoutMs,
  }
  // Drawn last, so that a history without pauses is the same as before.
  if (!random.chance(0.3)) return { ...drawn, mayRest: false }
  const maxRestMs = random.pick([0.5, 2, 5]) * timeoutMs
  const maxPauseMs = random.pick([0.6, 2, 6]) * timeoutMs
  return { ...drawn, settings: { ...drawn.settings, maxRestMs }, maxPauseMs, mayRest: true }
}

function drawReading(random: SeededRandom, timeoutMs: number): Reading {
  return {
    copies: random.pick([0, 1, 4]),
    hangingReaders: random.pick([0, 0, 2]),
    maxReaderMs: random.pick([1, 4]) * timeoutMs,
  }
}

/** Draws which faults there are, each with its own rate, because a frequent one hides others. */
function drawFaultRates(random: SeededRandom, timeoutMs: number): FaultRates {
  const some = (most: number): number => (random.chance(0.5) ? random.between(0, most) : 0)
  return {
    crash: some(3),
    powerCut: some(3),
    blackout: some(0.5),
    pause: some(2),
    partition: some(3),
    cutOneWay: some(2),
    slowDisk: some(2),
    clockRate: some(1),
    aimAtLeader: random.fraction(),
    faultAtElection: random.pick([0, 0.3, 0.95]),
    dieSending: some(0.001),
    loss: some(0.1),
    duplication: some(0.2),
    reordering: some(0.3),
    maxDelayMs: random.pick([0.01, 0.05, 0.2, 0.2]) * timeoutMs,
    maxDownMs: random.pick([1, 4, 12]) * timeoutMs,
    transfer: some(2),
    membershipChange: some(3),
    brokenLink: some(3),
    oldCopy: some(2),
  }
}

/** Draws small limits, so that all of them are reached, in any combination. */
function drawSettings(random: SeededRandom, timeoutMs: number): Partial<RaftSettings> {
  return {
    heartbeatMs: timeoutMs / 6,
    electionTimeoutMinMs: timeoutMs,
    electionTimeoutMaxMs: 2 * timeoutMs,
    maxEntriesPerAppend: random.pick([1, 1, 4, 64]),
    maxAppendBytes: random.pick([2_048, 16_384]),
    maxAppendsInFlight: random.pick([1, 2, 4]),
    maxUncommittedEntries: random.pick([4, 24, 1_000]),
    maxPromotionLag: random.pick([1, 8, 100]),
    maxUnflushedBytes: random.pick([2_000, 1_000_000]),
    entriesInMemory: random.pick([1, 8, 1_000]),
    retainedEntries: random.pick([1, 10, 1_000]),
    retainedBytes: random.pick([1_000, 1_000_000]),
    snapshotResendMs: timeoutMs / 2,
    snapshotPatienceMs: random.pick([2, 10]) * timeoutMs,
    catchUpPatienceMs: 10 * timeoutMs,
    applyFlushEntries: random.pick([1, 8, 64]),
    applyFlushMs: random.pick([5, 100, 1_000]),
  }
}

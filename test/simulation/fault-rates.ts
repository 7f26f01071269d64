import type { SeededRandom } from '@verdict/runtime/simulated'

/** Rates of all faults per second of virtual time. Those described as a chance are probabilities. */
export interface FaultRates {
  readonly replicaCrash: number
  readonly replicaPowerCut: number
  /** The power of all replicas fails at once. */
  readonly blackout: number
  readonly replicaPause: number
  readonly instanceCrash: number
  /** An instance stops, appears dead to others, and later continues where it was. */
  readonly instancePause: number
  /** An instance is shut down gracefully, as for a new version, and started again. */
  readonly instanceRenewed: number
  /** An instance moves to another NATS server, and receives nothing meanwhile. */
  readonly instanceMoves: number
  readonly replicaMoves: number
  readonly clientCrash: number
  readonly clientPause: number
  readonly partition: number
  /** Messages between one process and some others get lost in one direction. */
  readonly cutOneWay: number
  readonly slowDisk: number
  readonly databaseCrash: number
  readonly databaseSlow: number
  /** Every statement fails, or every connection is refused: the participant refuses everything. */
  readonly databaseRefuses: number
  /** A standby takes over that lacks the newest commits. */
  readonly failover: number
  /** A database is restored from a backup. */
  readonly restore: number
  /** A database is replaced by a copy of its disk: an older state with the same timeline. */
  readonly copyRestored: number
  /** Another database, which lacks the newest records, replaces a participant's own for a while. */
  readonly switchedAway: number
  /** All instances of a participant are down for longer than its group keeps settled records. */
  readonly away: number
  /** An operator ends a prepared branch by hand. */
  readonly endByHand: number
  /** An old message is sent again. */
  readonly echo: number
  /** A request that changes state is sent again, however old it is. */
  readonly commandAgain: number
  /** How many such requests are sent again after everything has ended. */
  readonly lateCopies: number
  /** A participant, replica or client sends an unreadable message, or one that makes no sense on its subject. */
  readonly nonsense: number
  /** Chance that power fails at some or all replicas just after one has sent an outcome. */
  readonly powerCutAfterTelling: number
  /** Chance that all leaders crash when a participant votes: the next leader has to use its promise. */
  readonly leaderDiesAtVote: number
  /** Chance that a vote is lost together with the prepared branch: the participant gets the request again. */
  readonly voteLost: number
  /** Chance that a reply to a client is lost. */
  readonly answerLost: number
  /**
   * Chance that an instance crashes when a commit is requested, and the first call of a branch is sent again: it opens
   * the branch anew.
   */
  readonly reopening: number
  /**
   * Chance that a database crashes just after its participant has sent a vote or an outcome: only flushed data may be
   * promised.
   */
  readonly databaseDiesAtWord: number
  /** Chance for each message that its sender crashes just before or just after sending it. */
  readonly dieSending: number
  /** Chance that an instance crashes just before or after a step of its store. */
  readonly dieAtStore: number
  /** Chance that one branch applies its outcome late, by up to `maxDownMs`, while everything else continues. */
  readonly lateBranch: number
  readonly loss: number
  readonly duplication: number
  readonly reordering: number
  readonly maxDelayMs: number
  readonly databaseAnswerLoss: number
  /** Chance that the reply to a prepare is lost. */
  readonly uncertainPrepare: number
  /** Chance that the reply to a one-phase commit is lost. */
  readonly uncertainCommit: number
  /** By how much clocks of processes run faster or slower than real time. */
  readonly clockSpread: number
  /** By how much wall clocks are off. */
  readonly wallOffMs: number
  /** How long a process, disk or connection stays broken, at most. */
  readonly maxDownMs: number
}

/**
 * Faults that are aimed at delegated calls. A tree takes only milliseconds, so faults at random times rarely hit one.
 * All are probabilities.
 */
export interface DelegationFaultRates {
  /**
   * That an instance is slow: its replies come so late that the owner sends a copy of the first call to another
   * instance.
   */
  readonly slowInstance: number
  /** That a delegation or its result is lost. */
  readonly delegationLost: number
  /** That a delegation or its result arrives after later repetitions. */
  readonly delegationLate: number
  /** That an instance dies after it has sent a delegation. */
  readonly instanceDiesAtDelegation: number
  /** That the owner dies after it has sent the result of a delegation. */
  readonly ownerDiesAtResult: number
  /** That an HTTP request, a reminder of it or a question for offers is lost. */
  readonly requestLost: number
  /** That such a message arrives after later ones. */
  readonly requestLate: number
  /** That an instance is killed or paused just after it has received an HTTP request. */
  readonly instanceFailsAtRequest: number
  /** That the instances of a service are restarted all the time, one after another. */
  readonly rollingRestart: number
}

/**
 * Faults that are aimed at the reports, queries and victims of deadlock detection. All are probabilities for each such
 * message.
 */
export interface DetectorFaultRates {
  readonly detectionLost: number
  /** That the message arrives after later ones. */
  readonly detectionLate: number
  /** That a leader dies after it has sent a query or a victim. */
  readonly leaderDiesAtDetection: number
  /** That an instance dies after it has sent a report. */
  readonly instanceDiesAtDetection: number
}

/** Faults that are aimed at jobs which call other services. */
export interface PromotionFaultRates {
  /** The probability that something fails when an attempt becomes a branch, and around the vote or commit of it. */
  readonly faultAtPromotion: number
}

/** Turns off the faults that lose committed data or forge messages, because they would excuse wrong effects. */
export const lossless = {
  failover: 0,
  restore: 0,
  copyRestored: 0,
  switchedAway: 0,
  endByHand: 0,
  voteLost: 0,
  nonsense: 0,
}

/**
 * Faults that are aimed at snapshots, which open within milliseconds. All are probabilities, for each message or each
 * history that they apply to.
 */
export interface SnapshotFaultRates {
  /** That a request or reply of a step, `hold` or `lift` is late. */
  readonly stepLate: number
  /** That a `close` or `pin` is late, while writers commit at that participant and at another one. */
  readonly pinLate: number
  /** That `held` arrives when its barrier has ended, or is about to. */
  readonly heldLate: number
  /** That a request or reply of a step, `hold` or `lift` is lost. */
  readonly stepLost: number
  /** That a copy of such a message arrives later. */
  readonly stepRepeated: number
  /** That a client, an instance or a leader dies or freezes after it has sent such a message. */
  readonly readerFails: number
  readonly instanceFails: number
  readonly leaderFails: number
  /** That the readers reach only a leader that has a successor, and has not noticed. */
  readonly leaderDeposed: number
  /** That the clocks of the replicas are so slow in the whole history that a barrier outlasts a gate. */
  readonly slowBarrier: number
  /** That a commit reaches a participant late. */
  readonly outcomeLate: number
  /** That an operator resolves the branch whose commit is late. */
  readonly resolvedEarly: number
}

/**
 * Draws the rates for one seed: most faults are absent, others have a random rate (swarm testing, Groce and others,
 * 2012). A frequent fault hides others, so most histories have few.
 */
export function drawFaultRates(random: SeededRandom): FaultRates {
  const some = (most: number, share = 0.4): number => (random.chance(share) ? random.between(0, most) : 0)
  return {
    replicaCrash: some(0.5),
    replicaPowerCut: some(0.3),
    blackout: some(0.15, 0.2),
    replicaPause: some(0.3),
    instanceCrash: some(0.8),
    instancePause: some(0.5),
    clientCrash: some(0.6),
    clientPause: some(0.3),
    partition: some(0.4),
    cutOneWay: some(0.5),
    slowDisk: some(0.3),
    databaseCrash: some(0.2),
    databaseSlow: some(0.3),
    databaseRefuses: some(0.3, 0.25),
    failover: some(0.5, 0.3),
    restore: some(0.3, 0.1),
    endByHand: some(1, 0.25),
    echo: some(20),
    nonsense: some(5, 0.25),
    powerCutAfterTelling: some(0.1),
    leaderDiesAtVote: some(0.4, 0.3),
    reopening: some(0.5, 0.6),
    databaseDiesAtWord: some(0.3, 0.3),
    dieSending: some(0.01, 0.3),
    dieAtStore: some(0.1, 0.3),
    loss: some(0.08),
    duplication: some(0.2),
    reordering: some(0.3),
    maxDelayMs: random.chance(0.3) ? random.between(2, 200) : 1,
    databaseAnswerLoss: some(0.05),
    uncertainPrepare: some(0.3),
    uncertainCommit: some(0.3),
    clockSpread: some(0.5),
    wallOffMs: some(10 * 3_600_000),
    maxDownMs: random.pick([500, 3_000, 3_000, 20_000]),
    copyRestored: some(0.2, 0.15),
    switchedAway: some(0.3, 0.2),
    away: some(0.3, 0.25),
    commandAgain: some(10, 0.3),
    lateCopies: random.pick([0, 0, 100]),
    voteLost: some(0.4, 0.3),
    answerLost: some(0.3, 0.3),
    // Only some of the biases have these.
    instanceRenewed: 0,
    instanceMoves: 0,
    replicaMoves: 0,
    lateBranch: 0,
  }
}

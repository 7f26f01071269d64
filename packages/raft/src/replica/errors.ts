import type { ChangeRefusal, TransferOutcome } from '../core/leader/effect.ts'
import type { ReplicaId } from '../core/log/entry.ts'

/**
 * This replica is not the leader, so nothing was added to the log. If the leader is known, `leader` contains its id:
 * send the request there.
 */
export class NotLeaderError extends Error {
  override readonly name = 'NotLeaderError'
  readonly code = 'not-leader'
  /**
   * The leader, if this replica knows one. It is also undefined while this replica is handing over its own leadership.
   */
  readonly leader: ReplicaId | undefined
  constructor(leader: ReplicaId | undefined) {
    super(
      leader === undefined
        ? 'This replica is not the leader, and does not know of one. Try again in a moment, or try another replica.'
        : `This replica is not the leader. Send the request to ${leader}.`,
    )
    this.leader = leader
  }
}

/**
 * Too many commands are already waiting, so nothing was added to the log. Retry shortly, with fewer commands at a time.
 */
export class OverloadedError extends Error {
  override readonly name = 'OverloadedError'
  readonly code = 'overloaded'
  /** @param limit the setting that was reached, with its value */
  constructor(what: string, limit?: string) {
    const limitNote = limit === undefined ? '' : ` (${limit})`
    super(
      `Too many ${what} are waiting at this replica${limitNote}. This one was not accepted. Try again in a moment, with fewer at a time.`,
    )
  }
}

/**
 * The replica lost leadership or stopped while the command was in its log but not yet on a majority. **The command may
 * still be committed**. Check the result with the next leader.
 */
export class ProposalUncertainError extends Error {
  override readonly name = 'ProposalUncertainError'
  readonly code = 'proposal-uncertain'
  constructor(options?: { readonly cause?: unknown }) {
    super(
      'This replica lost its leadership before the command was committed here; the command may still be committed. ' +
        'Check the result with the next leader before proposing it again.',
      options,
    )
  }
}

/** The command does not fit into one log entry (`maxAppendBytes`). Propose a smaller command. */
export class CommandTooLargeError extends Error {
  override readonly name = 'CommandTooLargeError'
  readonly code = 'command-too-large'
  constructor(sizeBytes: number, maxBytes: number) {
    super(
      `The command has ${sizeBytes} bytes, but at most ${maxBytes} fit into one entry of the log. Propose a smaller one.`,
    )
  }
}

type MembershipRefusal = Exclude<ChangeRefusal, 'notLeader'>

const membershipRefusals: Readonly<Record<MembershipRefusal, { readonly text: string; readonly retryable: boolean }>> =
  {
    changeUnderWay: { text: 'another change is not committed yet. Try again in a moment.', retryable: true },
    termNotOpen: {
      text: 'the leader is new, and has not committed an entry of its term yet. Try again in a moment.',
      retryable: true,
    },
    notCaughtUp: {
      text: 'the learner does not have enough of the log yet. It is still catching up. Try again later.',
      retryable: true,
    },
    silent: {
      text: 'the learner does not answer. Start it on the store that was created for it, or remove it.',
      retryable: true,
    },
    tooFewAlive: {
      text: 'too few of the voters that would remain are responding, so the change could be neither committed nor undone. Start them first.',
      retryable: true,
    },
    fixedMembers: {
      text: 'a group on Paxos cannot change its members. Save the group, and restore it with different members.',
      retryable: false,
    },
    alreadyMember: { text: 'the replica is a member already.', retryable: false },
    alreadyVoter: { text: 'the replica is a voter already.', retryable: false },
    notLearner: { text: 'only a learner can become a voter. Add the replica first.', retryable: false },
    notMember: { text: 'the replica is not a member.', retryable: false },
    lastVoter: {
      text: 'the last voter cannot be removed, since a group without voters decides nothing. Add another first.',
      retryable: false,
    },
    tooMany: { text: 'the group already has the maximum number of replicas (16). Remove one first.', retryable: false },
  }

/**
 * The membership of the group was not changed. The message explains why and what to do. `retryable` is true if the same
 * change may succeed later.
 */
export class MembershipError extends Error {
  override readonly name = 'MembershipError'
  readonly code = 'membership-change-refused'
  readonly why: MembershipRefusal
  /** Whether a retry may succeed. */
  readonly retryable: boolean
  constructor(why: MembershipRefusal) {
    const { text, retryable } = membershipRefusals[why]
    super(`The membership was not changed: ${text}`)
    this.why = why
    this.retryable = retryable
  }
}

type TransferFailure = Exclude<TransferOutcome, 'done' | 'notLeader'>

const transferFailures: Readonly<Record<TransferFailure, string>> = {
  underWay: 'another transfer is in progress. Wait until it finishes.',
  noVoter: 'no other voter can take over. Name a voter, or add one.',
  unreachable: 'the replica that should take over does not answer. Start it, or name another.',
  timedOut: 'the replica that should take over did not do so in time. Try again, or name another.',
}

/**
 * No other replica took over, so this replica is still the leader. Start the replica that should take over, or choose
 * another.
 */
export class TransferError extends Error {
  override readonly name = 'TransferError'
  readonly code = 'transfer-failed'
  readonly why: TransferFailure
  constructor(why: TransferFailure) {
    super(`The leadership was not handed over: ${transferFailures[why]}`)
    this.why = why
  }
}

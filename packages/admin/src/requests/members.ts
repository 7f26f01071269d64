import type { GroupId, MemberChange, Reconfigured } from '@verdict/protocol'
import { sleep } from '@verdict/runtime/internal'
import { CommandError } from '../process/exit-codes.ts'
import { type KnownGroup, requestStatus } from './group.ts'
import type { GroupClient } from './group-client.ts'

/** The members of a group, as its leader knows them. */
export interface GroupMembers {
  readonly group: GroupId
  readonly leader: string
  readonly voters: readonly string[]
  readonly learners: readonly string[]
  /** Replicas without a message to the leader for long. */
  readonly silent: readonly string[]
}

/**
 * Requests the members of a group from its leader.
 * @throws CommandError
 */
export async function requestMembers(
  client: GroupClient,
  { group, leader, replicas }: KnownGroup & { readonly leader: string },
): Promise<GroupMembers> {
  const report = await requestStatus(client, group, leader)
  if (report === undefined)
    throw new CommandError('unavailable', `${leader}, the leader of ${group}, does not answer. Try again.`)
  const { voters = replicas, learners = [], silent = [] } = report
  return { group, leader, voters, learners, silent: silent.map(({ replica }) => replica) }
}

/** Reply of a leader to a change that it has accepted. */
export type AcceptedChange = Omit<Reconfigured, 'refused'>

/** A change that was not made, or may have been made. */
class MemberChangeError extends CommandError {
  /** Whether the same change may succeed later. */
  readonly retryable: boolean

  constructor(failure: 'unsafe' | 'unknown', message: string, retryable = true) {
    super(failure, message)
    this.retryable = retryable
  }
}

/** How long a change is retried that may succeed later. */
export interface RetryOptions {
  readonly retryForMs: number
  /** Called with each new reason why the change is not made yet. */
  readonly waits?: (why: string) => void
}

/** One change of a group's members. */
export interface WantedChange extends RetryOptions {
  readonly group: GroupId
  readonly change: MemberChange
  readonly replica: string
}

/** Pause between two attempts. */
const retryPauseMs = 500

/**
 * Repeats an attempt until it succeeds.
 * @throws UndoneError if it does not in time, or never will
 */
async function retryUntilDone<T>(
  { world: { clock } }: GroupClient,
  { retryForMs, waits }: RetryOptions,
  attempt: () => Promise<T>,
): Promise<T> {
  const untilMs = clock.nowMs() + retryForMs
  let lastReported: string | undefined
  for (;;) {
    try {
      return await attempt()
    } catch (error) {
      const mayPass = error instanceof MemberChangeError && error.retryable && clock.nowMs() < untilMs
      if (!mayPass) throw error
      if (error.message !== lastReported) waits?.(error.message)
      lastReported = error.message
    }
    await sleep(clock, retryPauseMs)
  }
}

/**
 * Requests one change of a group's members until the leader accepts it.
 * @throws UndoneError if it does not, or there is no reply
 */
export function reconfigure(client: GroupClient, wanted: WantedChange): Promise<AcceptedChange> {
  return retryUntilDone(client, wanted, () => requestChange(client, wanted))
}

async function requestChange(client: GroupClient, { group, change, replica }: WantedChange): Promise<AcceptedChange> {
  const reply = await client.sendOrder(group, { type: 'reconfigure', change, replica }, 'reconfigured')
  if (reply === undefined) {
    throw new MemberChangeError(
      'unknown',
      `No leader of ${group} answered within ${client.timeoutMs / 1000} s. The command may have taken effect. Check with \`verdict status\`, ` +
        'or repeat the command, which is safe. If there is still no reply, check whether NATS lets this owner publish on the subject for operators.',
    )
  }
  const { refused, ...accepted } = reply.message
  if (refused === undefined) return accepted
  if (refused.code === 'silent') throw noReplyError(replica)
  if (refused.code === 'notCaughtUp') throw notCaughtUpError(replica)
  if (refused.code === 'fixedMembers') throw fixedMembersError(group)
  throw new MemberChangeError('unsafe', refused.message, refused.retryable)
}

/** Error for an added replica that does not reply. */
function noReplyError(replica: string): MemberChangeError {
  return new MemberChangeError(
    'unsafe',
    `${replica} does not answer. Start it with the command that \`verdict group add\` printed. If it is running, ` +
      'its /readyz endpoint reports what is missing, such as NATS permissions.',
  )
}

/** Error for a change of the members of a group on Paxos. */
function fixedMembersError(group: GroupId): MemberChangeError {
  return new MemberChangeError(
    'unsafe',
    `${group} is on Paxos, so it cannot change its replicas or replace a lost disk. Nothing was changed. To move to Raft, ` +
      'back up the group with `verdict group save`, stop all its replicas permanently, ' +
      'and run `verdict group restore` on the store of the replica that stopped last.',
    false,
  )
}

function notCaughtUpError(replica: string): MemberChangeError {
  return new MemberChangeError('unsafe', `${replica} has not caught up with the log yet.`)
}

/**
 * Entries that a replica may lack and still count as up to date. A leader gives it its vote with about as many missing.
 */
const maxLag = 1024

/**
 * Waits until a replica runs and has the group's log.
 * @throws UndoneError if it has not in time
 */
export function waitForLog(client: GroupClient, group: GroupId, replica: string, retry: RetryOptions): Promise<void> {
  return retryUntilDone(client, retry, async () => {
    const report = await requestStatus(client, group, replica)
    if (report === undefined) throw noReplyError(replica)
    const leading = report.leader === undefined ? undefined : await requestStatus(client, group, report.leader)
    if (leading === undefined || report.lastIndex + maxLag < leading.commitIndex) throw notCaughtUpError(replica)
  })
}

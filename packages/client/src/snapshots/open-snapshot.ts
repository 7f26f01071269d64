import {
  type GroupId,
  groupOf,
  type ParticipantName,
  reasonCodes,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import {
  type Lift,
  type Lifted,
  maxBarrierMs,
  maxPreparedPerSnapshot,
  type SnapshotInput,
  type SnapshotStep,
} from '@verdict/protocol/internal'
import { ClientError } from '../core/errors.ts'
import { persistentTiming } from '../core/resend.ts'
import type { ClientContext, Group } from '../requests/group.ts'
import { requestFromLeader } from '../requests/leader-request.ts'
import { request } from '../requests/request.ts'
import type { Snapshot, SnapshotPlan } from './snapshot-api.ts'

// One attempt to open a snapshot. docs/internals/snapshots.md explains why each step is needed, and why their order
// matters.

/** The leader drops a queued request that is not repeated. */
const holdTiming = persistentTiming(300, 300)

/** Returns the deadline for a step. By then the barrier and the gates have timed out, so waiting longer is useless. */
function stepsEndAtMs({ context, plan }: Pick<Attempt, 'context' | 'plan'>): number {
  return context.world.clock.nowMs() + 3 * plan.maxPauseMs
}

/** The read views of an attempt are not known to be consistent. Another attempt may succeed. */
export class Spoiled extends Error {
  readonly code: string = reasonCodes.snapshotSpoiled
}

/** The steps of an attempt have taken longer than commits may be held back. */
export class TooSlow extends Spoiled {}

/** One attempt, which has its own id and branches. */
export interface Attempt {
  readonly context: ClientContext
  readonly group: Group
  readonly plan: SnapshotPlan
  readonly id: TransactionId
  /** Ends the requests of the attempt when it has failed. */
  readonly signal: AbortSignal
  readonly call: (participant: ParticipantName, input: SnapshotInput) => Promise<unknown>
  /** Receives a description of what the attempt is waiting for, to use in a timeout error. */
  readonly onWaiting: (why: string) => void
}

export interface OpenSnapshot extends Pick<Snapshot, 'marks'> {
  readonly heldMs: number
}

interface ReopenReply {
  readonly groups: readonly GroupId[]
  readonly marks: Snapshot['marks'][string]
}

/**
 * Pins a read view in each branch, and verifies that all views show the same moment.
 * @throws Spoiled, TransactionAborted if a step fails, ClientError if no attempt can succeed
 */
export async function openSnapshot(attempt: Attempt): Promise<OpenSnapshot> {
  const { context, group, plan, id } = attempt
  let isLifted = false
  try {
    const token = await context.instrumentation.snapshotStep('hold', id, () => hold(attempt))
    const endsAtMs = stepsEndAtMs(attempt)
    const lists = await runStep<readonly TransactionId[]>(attempt, 'close', endsAtMs)
    await runStep(attempt, 'pin', endsAtMs)
    const prepared = [...new Set(lists.flat())].filter((each) => groupOf(each) === group.id)
    if (prepared.length > maxPreparedPerSnapshot)
      throw new Spoiled(`more than ${maxPreparedPerSnapshot} transactions were prepared (not configurable).`)
    isLifted = true
    const lifting = context.instrumentation.snapshotStep('lift', id, () =>
      lift(attempt, { type: 'lift', id, token, prepared }),
    )
    // The leader must read its log position while the gates are still closed. Otherwise the position could include a
    // setting that was changed after a one-phase commit that the snapshot does not contain.
    if (plan.onPosition !== undefined) await lifting
    const [{ answer, position }, reopened] = await Promise.all([
      lifting,
      runStep<ReopenReply>(attempt, 'reopen', stepsEndAtMs(attempt)),
    ])
    if (answer.kind === 'ended')
      throw new TooSlow(`its steps took longer than ${plan.maxPauseMs} ms, or the leader changed.`)
    if (answer.kind === 'unapplied') {
      const holder = plan.participants[lists.findIndex((list) => list.includes(answer.transaction))]
      throw new Spoiled(`${holder} has not applied the transaction ${answer.transaction}, which may be committed.`)
    }
    const marks = plan.participants.map((participant, at) => {
      refuseOtherGroups(attempt, participant, [...(lists[at] ?? []).map(groupOf), ...(reopened[at]?.groups ?? [])])
      return [participant, reopened[at]?.marks ?? {}] as const
    })
    plan.onPosition?.(position)
    return { heldMs: answer.heldMs, marks: Object.fromEntries(marks) }
  } finally {
    // Without this, writers would wait until the barrier times out.
    if (!isLifted) lift({ ...attempt, signal: undefined }, { type: 'lift', id, prepared: [] }).catch(() => undefined)
  }
}

/** Runs a step at all participants. */
export function runStep<T>(attempt: Attempt, step: SnapshotStep, endsAtMs?: number): Promise<readonly T[]> {
  return attempt.context.instrumentation.snapshotStep(step, attempt.id, () => callAll<T>(attempt, step, endsAtMs))
}

async function callAll<T>(
  { context, plan, call, onWaiting }: Attempt,
  step: SnapshotStep,
  endsAtMs: number | undefined,
): Promise<readonly T[]> {
  const { clock } = context.world
  const missing = new Set(plan.participants)
  const describe = (): string =>
    `${[...missing].join(', ')} did not answer in time. Check the name, and run \`verdict status\` to see whether the service and its database are running.`
  const timeout = Promise.withResolvers<never>()
  const timer =
    endsAtMs === undefined
      ? undefined
      : clock.after(endsAtMs - clock.nowMs(), () => timeout.reject(new TooSlow(describe())))
  const replies = plan.participants.map(async (participant) => {
    const value = await call(
      participant,
      step === 'join' && isPauseRaised(plan) ? { step, maxPauseMs: plan.maxPauseMs } : step,
    )
    missing.delete(participant)
    if (missing.size > 0) onWaiting(describe())
    return value as T
  })
  onWaiting(describe())
  return await Promise.race([Promise.all(replies), timeout.promise]).finally(() => timer?.cancel())
}

function isPauseRaised({ maxPauseMs }: SnapshotPlan): boolean {
  return maxPauseMs !== maxBarrierMs
}

/** Waits until the leader has raised a barrier for this snapshot. */
async function hold({ context, group, plan, id, signal, onWaiting }: Attempt): Promise<Token> {
  const { world, inbox, subjects, owner } = context
  onWaiting(`the group ${group.id} has no leader, or it did not answer.`)
  const response = await request<Token | Error>(world, inbox, {
    subject: subjects.group(group.id, owner),
    message: () => ({
      type: 'hold',
      id,
      participants: plan.participants,
      ...(isPauseRaised(plan) && { maxPauseMs: plan.maxPauseMs }),
    }),
    from: group.isMember,
    read: (reply) => {
      if (reply.type === 'failure') return { kind: 'answer', value: refusedByLeader(reply) }
      if (reply.type !== 'held' || reply.id !== id) return undefined
      if (reply.answer.kind === 'held') return { kind: 'answer', value: reply.answer.token }
      onWaiting(`${reply.answer.why}.`)
      return { kind: 'noted' }
    },
    timing: holdTiming,
    deadlineMs: Infinity,
    signal,
  })
  if (response.kind !== 'answered') throw new Spoiled('the leader did not answer.')
  if (response.value instanceof Error) throw response.value
  return response.value
}

function refusedByLeader({ code, message }: { readonly code: string; readonly message: string }): ClientError {
  if (code === 'overloaded') return new ClientError(code, message)
  return new ClientError('snapshot-refused', `The leader refused the snapshot. ${message}`)
}

async function lift(
  {
    context,
    group,
    plan,
    signal,
  }: Pick<Attempt, 'context' | 'group' | 'plan'> & { readonly signal: AbortSignal | undefined },
  message: Lift,
): Promise<Lifted> {
  const response = await requestFromLeader(context, group, {
    message,
    read: (reply) => (reply.type === 'lifted' && reply.id === message.id ? reply : undefined),
    deadlineMs: stepsEndAtMs({ context, plan }),
    signal,
  })
  if (response.kind !== 'answered') throw new Spoiled('the leader did not confirm the barrier.')
  return response.value
}

/** Refuses a participant that other groups also use, because the barrier does not stop their commits. */
function refuseOtherGroups({ group, plan }: Attempt, participant: ParticipantName, groups: readonly GroupId[]): void {
  const other = groups.find((each) => each !== group.id && !plan.ignoreGroups.includes(each))
  if (other === undefined) return
  throw new ClientError(
    'snapshot-refused',
    `${participant} has transactions of another coordinator group, which a snapshot through ${group.id} could show in part. If that group no longer exists, or none of its transactions spans two of these participants, pass ignoreGroups: ['${other}'].`,
  )
}

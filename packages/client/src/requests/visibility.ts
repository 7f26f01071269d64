import { type Found, isOpen, type TransactionId } from '@verdict/protocol'
import { backoffMs } from '@verdict/runtime/internal'
import { pause } from '../abort-signal.ts'
import { localCommitWithinMs, type Plan, visibleWithinMs, type Wait } from '../core/options.ts'
import type { ClientContext } from './group.ts'
import { type RecordReply, type RecordRequest, readRecord } from './transaction-record.ts'

/** How often a commit in this process is checked. That needs no I/O, and the commit is slow already. */
const localPauseMs = 10

/** The pauses between two lookups. The group records a commit as settled about 100 ms after it was applied. */
const firstPauseMs = 25
const maxPauseMs = 250

/** A group that is silent for longer than an election takes is not asked again. */
const maxSilenceMs = 3_000

/** A commit, and the limits of a wait for it. */
interface AwaitedCommit extends Pick<Plan, 'waits'> {
  readonly id: TransactionId
  readonly deadlineMs: number
  readonly signal?: AbortSignal | undefined
}

/**
 * Applies the time limits of `wait: 'visible'`, which are longer while this process is committing a branch.
 * @param waitUntil waits for all branches until the given time, and returns whether the wait is over
 * @param waitedMs how long ago the commit was decided
 */
export async function waitForVisibility(
  { world: { clock }, isCommittingHere, instrumentation }: ClientContext,
  { id, deadlineMs, signal, waits }: AwaitedCommit,
  waitUntil: (untilMs: number) => Promise<boolean>,
  waitedMs = 0,
): Promise<boolean> {
  const sinceMs = clock.nowMs() - waitedMs
  if (await waitUntil(Math.min(deadlineMs, sinceMs + visibleWithinMs))) return true
  if (!isCommittingHere(id)) return false
  const untilMs = Math.min(deadlineMs, sinceMs + localCommitWithinMs)
  const mayWait = (): boolean => clock.nowMs() < untilMs && !signal?.aborted
  const endWait = instrumentation.beginWait('local-commit', waits)
  while (mayWait() && isCommittingHere(id)) await pause(clock, localPauseMs, signal)
  endWait()
  return mayWait() && (await waitUntil(Math.min(untilMs, clock.nowMs() + visibleWithinMs)))
}

/** Lets the replay of an idempotency key wait as its first request did. Returns whether the commit is applied. */
export async function waitForReplayed(context: ClientContext, commit: AwaitedCommit, wait: Wait): Promise<boolean> {
  if (wait === 'decided') return false
  const waitUntil = async (deadlineMs: number): Promise<boolean> => {
    const isFinal = (found: Found): boolean => found.kind !== 'recorded' || found.settled || found.hazards.some(isOpen)
    const found = await pollRecord(context, { ...commit, deadlineMs }, isFinal)
    // The key proves the commit. Without a record, it took one phase, or was settled and has expired (rules R9, R11).
    return found !== undefined && (found.kind !== 'recorded' || found.settled)
  }
  const waiting = wait === 'applied' ? waitUntil(commit.deadlineMs) : waitForVisibility(context, commit, waitUntil)
  return await context.instrumentation.wait('replayed-commit', commit.waits, waiting)
}

/** Reads the group's record until `accepts` is true. Returns undefined if the time is over or the group is silent. */
export async function pollRecord(
  context: ClientContext,
  { id, deadlineMs, signal, notes }: AwaitedCommit & Pick<RecordRequest, 'notes'>,
  accepts: (found: Found, reply: RecordReply) => boolean,
): Promise<Found | undefined> {
  const { clock } = context.world
  for (let looks = 0; clock.nowMs() < deadlineMs && !signal?.aborted; looks += 1) {
    const request = {
      id,
      searches: false,
      notes,
      deadlineMs: Math.min(deadlineMs, clock.nowMs() + maxSilenceMs),
      signal,
    }
    const reply = await readRecord(context, request).catch(() => undefined)
    if (reply === undefined || accepts(reply.found, reply)) return reply?.found
    const pauseMs = backoffMs(firstPauseMs, looks, maxPauseMs)
    if (clock.nowMs() + pauseMs >= deadlineMs) break
    await pause(clock, pauseMs, signal)
  }
  return undefined
}

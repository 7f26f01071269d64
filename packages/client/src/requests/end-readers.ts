import type { LocalBranch } from '@verdict/context'
import {
  type EndReadOnly,
  type ParticipantName,
  type ReadOnlyEnded,
  type Reason,
  reasonCodes,
  type TransactionId,
} from '@verdict/protocol'
import { methods } from '@verdict/protocol/telemetry'
import { anySignal } from '../abort-signal.ts'
import type { CostCounter } from '../core/cost.ts'
import type { OpenedBranch, Opening } from '../core/enlisted-branches.ts'
import { TransactionAborted } from '../core/errors.ts'
import { budgetOf, cancelled } from '../core/options.ts'
import type { BranchEnd } from '../core/read-only-branches.ts'
import { laterCallTiming } from '../core/resend.ts'
import type { ClientContext } from './group.ts'
import { type NoReply, type RequestResult, request } from './request.ts'

/** The transaction whose read-only branches are being ended. */
export interface EndingTransaction {
  readonly id: TransactionId
  readonly begunAtMs: number
  readonly endsAtMs: number
  readonly signal: AbortSignal | undefined
  readonly costs: CostCounter
  /** Returns a participant's branch if it is in this process, where it can be ended without a message. */
  readonly branchHere: (participant: ParticipantName) => LocalBranch | undefined
}

/**
 * Ends the read-only branches, and resolves when all have replied (rule R9). The commit has not been requested yet, so
 * a failure here leaves nothing in doubt.
 * @param check leaves the branches open, and only checks them (rule R40)
 * @throws TransactionAborted if a branch is gone, or does not reply in time
 */
export async function endReaders(
  context: ClientContext,
  transaction: EndingTransaction,
  readers: readonly OpenedBranch[],
  check?: EndReadOnly['check'],
): Promise<ReadonlyMap<ParticipantName, BranchEnd>> {
  if (readers.some(({ participant }) => transaction.branchHere(participant) === undefined))
    transaction.costs.hopsBefore = 2
  const failed = new AbortController()
  const { signal, dispose } = anySignal(transaction.signal, failed.signal)
  try {
    const ends = readers.map(async (branch) => {
      const end = await endReader(context, { ...transaction, signal }, branch, check)
      return [branch.participant, end] as const
    })
    return new Map(await Promise.all(ends))
  } catch (error) {
    failed.abort() // the other requests need not be repeated
    throw error
  } finally {
    dispose()
  }
}

async function endReader(
  context: ClientContext,
  transaction: EndingTransaction,
  branch: OpenedBranch,
  check: EndReadOnly['check'],
): Promise<BranchEnd> {
  const { participant, opening, answered } = branch
  if (opening === undefined) throw new Error(`Broken invariant: ${participant} has not answered.`)
  const localBranch = transaction.branchHere(participant)
  const answer = async (pending: Promise<RequestResult<ReadOnlyEnded['answer']>>): Promise<ReadOnlyEnded['answer']> => {
    const result = await pending
    if (result.kind === 'answered') return result.value
    const budgetMs = transaction.endsAtMs - transaction.begunAtMs
    return { kind: 'refused', reason: whyUnanswered(result, participant, budgetMs) }
  }
  const fields = { token: opening.token, calls: answered, ...(check && { check }) }
  const site = { callee: participant, method: methods.finish, id: transaction.id }
  const end =
    localBranch === undefined
      ? await context.instrumentation.call(site, () =>
          answer(requestEnd(context, transaction, branch, opening, fields)),
        )
      : await answer(withinBudget(context, transaction, localBranch.finish(fields)))
  if (end.kind === 'refused') throw new TransactionAborted(transaction.id, { ...end.reason, participant }, false)
  return end.kind
}

/** Sends `finish` to the instance that holds the branch, because no other instance knows it. */
function requestEnd(
  { world, inbox, subjects, owner }: ClientContext,
  { id, endsAtMs, signal, costs }: EndingTransaction,
  { participant }: OpenedBranch,
  { instance, token }: Opening,
  fields: Pick<EndReadOnly, 'token' | 'calls' | 'check'>,
): Promise<RequestResult<ReadOnlyEnded['answer']>> {
  return request<ReadOnlyEnded['answer']>(world, inbox, {
    subject: subjects.call(participant, instance, owner),
    message: () => ({ type: 'finish', id, ...fields }),
    from: (by) => by.kind === 'participant' && by.participant === participant,
    read: (answer) => {
      if (answer.type === 'failure') {
        const reason = { code: answer.code, message: answer.message, retryable: false }
        return { kind: 'answer', value: { kind: 'refused', reason } }
      }
      const isReply = answer.type === 'finished' && answer.id === id && answer.token === token
      return isReply ? { kind: 'answer', value: answer.answer } : undefined
    },
    answersOnce: true,
    timing: laterCallTiming,
    deadlineMs: endsAtMs,
    signal,
    costs,
  })
}

/** Waits for a local branch's reply until the budget is spent or the caller cancels. */
async function withinBudget<T>(
  { world: { clock } }: ClientContext,
  { endsAtMs, signal }: EndingTransaction,
  reply: Promise<T>,
): Promise<RequestResult<T>> {
  const { promise, resolve } = Promise.withResolvers<RequestResult<T>>()
  const cancel = (): void => resolve({ kind: 'gaveUp', why: 'cancelled' })
  const timer = clock.after(Math.max(0, endsAtMs - clock.nowMs()), () => resolve({ kind: 'gaveUp', why: 'no-answer' }))
  signal?.addEventListener('abort', cancel)
  if (signal?.aborted) cancel()
  void reply.then((value) => resolve({ kind: 'answered', value }))
  try {
    return await promise
  } finally {
    timer.cancel()
    signal?.removeEventListener('abort', cancel)
  }
}

function whyUnanswered({ why, unusableReply }: NoReply, participant: ParticipantName, budgetMs: number): Reason {
  if (unusableReply !== undefined) return unusableReply
  switch (why) {
    case 'cancelled':
      return cancelled
    case 'unreachable':
      return {
        code: reasonCodes.instanceGone,
        message: `The instance of ${participant} that was working on the transaction is gone. Run the transaction again.`,
        retryable: true,
      }
    case 'no-answer':
      return {
        code: reasonCodes.budgetSpent,
        message: `${budgetOf(budgetMs)} was spent before ${participant} had finished its read-only branch.`,
        retryable: true,
      }
  }
}

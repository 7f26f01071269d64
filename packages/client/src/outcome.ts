import { type BranchList, type Reason, reasonCodes, type TransactionId } from '@verdict/protocol'
import { pause } from './abort-signal.ts'
import { CostCounter } from './core/cost.ts'
import { type Doubt, unboundList } from './core/doubt.ts'
import { ClientError, InDoubt, isTransactionAborted } from './core/errors.ts'
import { graceMs } from './core/options.ts'
import type { Receipt } from './core/receipt.ts'
import { type Committed, commit, findEarlierRun, type SealedTransaction } from './requests/commit.ts'
import type { ClientContext, Group } from './requests/group.ts'

/** The final outcome of a transaction that was in doubt: `'committed'` with a receipt, or `'aborted'` with a reason. */
export type Outcome =
  | { readonly outcome: 'committed'; readonly receipt: Receipt }
  | { readonly outcome: 'aborted'; readonly reason: Reason }

export interface OutcomeRequest {
  readonly deadlineMs: number
  readonly signal: AbortSignal | undefined
}

/** Pause between reads of the record of a transaction that may still run. */
const pauseMs = 500

const abortedByClient: Reason = {
  code: reasonCodes.clientAborted,
  message: 'Its client did not know the outcome and requested an abort. Nothing had been decided.',
  retryable: true,
}

/**
 * Requests the outcome of a transaction in doubt from the group, or from the participant of a one-phase commit. Both
 * guarantee that a transaction that has not committed yet never will. The group is asked to abort only near the end of
 * this request's budget, to give the transaction time to finish normally.
 * @throws InDoubt when the outcome is still not known; CommittedWithHazards; ClientError `bad-option` for an
 * inconsistent doubt
 */
export async function findOutcome(
  context: ClientContext,
  group: Group,
  doubt: Doubt,
  request: OutcomeRequest,
): Promise<Outcome> {
  const { id } = doubt
  const lone = listOf(doubt, 'lone')
  const logged = listOf(doubt, 'logged')
  try {
    const found =
      lone === undefined
        ? await findRecorded(context, group, { id, list: logged }, request)
        : await requestOutcome(context, group, { id, list: lone }, request)
    if (found !== undefined) return { outcome: 'committed', receipt: found.receipt }
  } catch (error) {
    if (!isTransactionAborted(error)) throw error
    return { outcome: 'aborted', reason: error.reason }
  }
  throw new InDoubt(
    id,
    'its group has no record of it so far, and does not record one-phase commits. Pass the complete error.doubt, so that the participant ' +
      'can be asked',
  )
}

/**
 * Returns the doubt's branch list. It throws if the list belongs to another transaction, because the wrong outcome
 * would be reported.
 */
function listOf(doubt: Doubt, path: 'lone' | 'logged'): BranchList | undefined {
  const { id, [path]: bound } = doubt
  if (bound === undefined) return undefined
  const list = unboundList(id, bound, path)
  if (list !== undefined) return list
  throw new ClientError(
    'bad-option',
    `The doubt of ${id} names a branch of another transaction: expected the doubt of one InDoubt, complete and unchanged.`,
  )
}

/**
 * Waits for the group's record, and aborts the transaction if there is none in time. Without a branch list it only
 * reads.
 */
async function findRecorded(
  context: ClientContext,
  group: Group,
  { id, list }: { readonly id: TransactionId; readonly list: BranchList | undefined },
  request: OutcomeRequest,
): Promise<Committed | undefined> {
  const { clock } = context.world
  const { deadlineMs, signal } = request
  for (;;) {
    const found = await findEarlierRun(context, { id, list, ...request })
    if (found.replayed) return found
    if (list === undefined || signal?.aborted) return undefined
    if (clock.nowMs() + pauseMs >= deadlineMs - graceMs)
      return await requestOutcome(context, group, { id, list, abort: abortedByClient }, request)
    await pause(clock, pauseMs, signal)
  }
}

/**
 * The request carries no operations, so the participant of a one-shot transaction runs nothing and only reports what it
 * has recorded.
 */
function requestOutcome(
  context: ClientContext,
  group: Group,
  query: Pick<SealedTransaction, 'id' | 'list' | 'abort'>,
  { deadlineMs, signal }: OutcomeRequest,
): Promise<Committed> {
  const costs = new CostCounter(() => context.world.clock.nowMs())
  const times = { begunAtMs: context.world.clock.nowMs(), endsAtMs: deadlineMs - graceMs }
  return commit(context, group, { ...query, wait: 'decided', ...times, signal, costs })
}

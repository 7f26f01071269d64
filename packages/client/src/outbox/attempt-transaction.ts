import { AsyncLocalStorage } from 'node:async_hooks'
import { cutReason, describeError, maxLabelLength, reasonCodes } from '@verdict/protocol'
import type { AttemptOutcome, AttemptTransaction } from '@verdict/protocol/internal'
import { isCommittedWithHazards, isInDoubt, isTransactionAborted } from '../core/errors.ts'
import type { TransactionOptions } from '../core/options.ts'
import { InteractiveTransaction } from '../interactive-transaction.ts'
import type { ClientContext, Group } from '../requests/group.ts'
import type { Transaction } from '../transaction-api.ts'
import { lanesOfWrappers, type Verdict } from '../verdict.ts'

/** The client of an instance's outbox, with its connection to one group. */
interface OutboxClient {
  readonly client: Verdict
  readonly context: ClientContext
  readonly group: Group
}

const attempts = new AsyncLocalStorage<AttemptTransaction>()

/** The message of an abort that the attempt has asked for. An earlier failure keeps its own reason. */
const attemptFailed = 'The operation of the deferred call has failed or refused.'

/** The option `metadata` of the outbox's client. Transactions that only forward jobs have none. */
export function metadataOfAttempt(): object | undefined {
  return attempts.getStore()?.metadata?.()
}

/** Runs the transaction that the attempt of a deferred call has become (rule R43). Never rejects. */
export async function runAttemptTransaction(
  { client, context, group }: OutboxClient,
  attempt: AttemptTransaction,
): Promise<AttemptOutcome> {
  const { from, operation, about, endsAtMs, isSerializable, waitForCommits } = attempt
  const callback = async (tx: Transaction): Promise<void> => {
    const transaction = tx as InteractiveTransaction
    // The name of the operation labels only this transaction, because it would be wrong for the later steps.
    if (about === undefined) InteractiveTransaction.hideLabelFromBranches(transaction)
    if (!attempt.onBegun(transaction.transactionId)) tx.abort(attemptFailed)
    const { session } = await transaction.ownBranch(from)
    if (!(await attempt.work(InteractiveTransaction.senderOf(transaction), session))) tx.abort(attemptFailed)
  }
  lanesOfWrappers.set(callback, operation)
  const options: TransactionOptions = {
    budgetMs: Math.max(1, Math.min(Math.floor(endsAtMs - context.world.clock.nowMs()), group.maxBudgetMs)),
    about: about ?? operation.slice(0, maxLabelLength),
    wait: 'decided',
    ...(isSerializable && { isolationLevel: 'serializable' }),
    ...(waitForCommits && { waitForCommits }),
  }
  try {
    await attempts.run(attempt, () => client.transaction(callback, options))
    return { kind: 'committed' }
  } catch (error) {
    return outcomeOf(error)
  }
}

function outcomeOf(error: unknown): AttemptOutcome {
  if (isCommittedWithHazards(error)) return { kind: 'committed' }
  if (isInDoubt(error)) return { kind: 'in-doubt' }
  // Any other error comes before the transaction has begun, for example from the service's `metadata`.
  const reason = isTransactionAborted(error)
    ? error.reason
    : cutReason({ code: reasonCodes.clientAborted, message: describeError(error), retryable: true })
  return reason.message === attemptFailed ? { kind: 'aborted' } : { kind: 'aborted', reason }
}

import { type BranchList, type Found, reasonCodes } from '@verdict/protocol'
import { InDoubt, TransactionAborted } from '../core/errors.ts'
import { withoutLog } from '../core/log-operations.ts'
import { type Plan, visibleWithinMs } from '../core/options.ts'
import type { ClientContext } from '../requests/group.ts'
import type { RecordReply } from '../requests/transaction-record.ts'
import { pollRecord } from '../requests/visibility.ts'

/** Whether an earlier commit under a lease of this transaction may still be unapplied. */
export async function hasUnsettledCommit(context: ClientContext, plan: Plan): Promise<boolean> {
  const deadlineMs = Math.min(halfOfBudget(context, plan), context.world.clock.nowMs() + visibleWithinMs)
  for (const commit of context.leaseCommits.before(plan, context.waitForCommits)) {
    const polling = pollRecord(context, { id: commit.id, deadlineMs, signal: plan.signal }, () => true)
    const found = await context.instrumentation.wait('lease-commit', plan.waits, polling)
    if (found === undefined || !context.leaseCommits.forgetIfOver(commit, found, context.world.clock.nowMs()))
      return true
  }
  return false
}

/**
 * Delays a one-shot transaction until its participants have applied the earlier commits, because no participant waits
 * for an undecided commit. It returns early if the caller's signal is aborted.
 * @throws TransactionAborted, or InDoubt if another attempt with the caller's id may commit (rule R17)
 */
export async function waitBeforeSubmit(context: ClientContext, plan: Plan, list: BranchList): Promise<void> {
  const called = new Set(withoutLog(list).map(({ participant }) => participant))
  const limits = { deadlineMs: halfOfBudget(context, plan), signal: plan.signal, notes: true } as const
  for (const commit of context.leaseCommits.before(plan, context.waitForCommits)) {
    if (!commit.list.some(({ participant }) => called.has(participant))) continue
    const isOver = (found: Found, { waitingFor }: RecordReply): boolean =>
      context.leaseCommits.forgetIfOver(commit, found, context.world.clock.nowMs()) ||
      waitingFor?.some((participant) => called.has(participant)) === false
    const polling = pollRecord(context, { id: commit.id, ...limits }, isOver)
    if ((await context.instrumentation.wait('lease-commit', plan.waits, polling)) || plan.signal?.aborted) continue
    const message = `Transaction ${commit.id} under the same lease is not applied everywhere yet, so this one could overwrite it. Retry it, and run \`verdict status\` if this repeats.`
    const cause = new TransactionAborted(plan.id, { code: reasonCodes.lockTimeout, message, retryable: true }, false)
    const why = 'it did not run while an earlier commit under its lease was unapplied, but another attempt may have'
    throw plan.hasKeptId ? new InDoubt(plan.id, why, { cause }) : cause
  }
}

/** Returns the time at which half of the remaining budget is spent. */
function halfOfBudget({ world }: ClientContext, { begunAtMs, budgetMs }: Plan): number {
  return (world.clock.nowMs() + begunAtMs + budgetMs) / 2
}

import { type ParticipantName, type Reason, reasonCodes, startStackAtCaller } from '@verdict/protocol'
import { InDoubt, TransactionAborted } from '../core/errors.ts'
import type { Plan } from '../core/options.ts'
import type { ClientContext } from '../requests/group.ts'
import { watchAcceptBacklog } from './accept-backlog.ts'
import type { Target } from './transaction-queue.ts'

/** Why a transaction gets no slot. The reason reaches logs and the console, so it must not contain the user's key. */
export function refusalReason({ kind, name, limits }: Target, plan: Pick<Plan, 'route' | 'budgetMs'>): Reason {
  const awaited = {
    key: `other transactions (queue.limit is ${limits.slots})`,
    own: `a free slot in the database of ${name} (capacity of the resource)`,
    remote: `earlier calls to ${name}`,
  }[kind]
  return {
    code: reasonCodes.overloaded,
    message: `${plan.route ?? 'This service'} is overloaded. The transaction had to wait for ${awaited}, and would probably not have finished within its budget of ${plan.budgetMs} ms. Try again later, or increase budgetMs for a batch.`,
    retryable: true,
    ...(kind !== 'key' && !name.includes(',') && { participant: name as ParticipantName }),
  }
}

/**
 * Returns the error for a refusal. With the caller's own id it is no abort, because another attempt may have committed.
 * It has no stack, which would double the cost of a refusal.
 */
export function refusalError(plan: Pick<Plan, 'id' | 'hasKeptId'>, reason: Reason): TransactionAborted | InDoubt {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  const cause = new TransactionAborted(plan.id, reason, false)
  const error = plan.hasKeptId
    ? new InDoubt(plan.id, 'this service is overloaded and did not run it, but another attempt may have', { cause })
    : cause
  Object.assign(error, { status: cause.status })
  startStackAtCaller(error) // otherwise the client would add a stack later
  Error.stackTraceLimit = stackTraceLimit
  return error
}

/** Counts a transaction that was refused, or whose HTTP client left while it waited. */
export function reportOverload({ activity, instrumentation }: ClientContext, route: string | undefined): void {
  watchAcceptBacklog()
  activity?.overloaded(route)
  instrumentation.metrics.overloaded(route)
}

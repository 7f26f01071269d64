import { type Reason, reasonCodes } from '@verdict/protocol'
import { httpOperation, localOperation } from '@verdict/protocol/internal'

// Puts a reason into the words of the application. The reason may come from any release or from the coordinators' log,
// so a text that no pattern matches is quoted as it is.

/** The reasons for an error response and for a deadlock, which need no introduction. */
const namesRollback = /^(?:\S+ responded to \S+ \S+ with [^,]+, so the|This) transaction was rolled back/

const lateCommit = /^Not all have voted within the budget [^:]*, (\d+) ms after the transaction began: (.*)\.$/

const missingVotes = /^Not all have voted within the (budget[^:]*): (.*)\.$/

/** Returns the start of the message of `TransactionAborted`: what happened, and the remedy if the reason has one. */
export function describeAbort(reason: Reason): string {
  const text = plainText(reason)
  if (namesRollback.test(text)) return text
  const source = sourceOf(reason)
  return source === undefined || text.startsWith(`${source} `)
    ? `The transaction was rolled back: ${text}`
    : `The transaction failed at ${source} and was rolled back: ${text}`
}

/** Leaves out Verdict's own operations, whose names are in parentheses. */
function sourceOf({ participant, operation }: Reason): string | undefined {
  if (participant === undefined || operation === undefined || operation.startsWith('(')) return participant
  return `${participant}.${operation}`
}

function plainText({ code, message }: Reason): string {
  const text = message.replaceAll(`.${httpOperation}`, '').replaceAll(`.${localOperation}`, '')
  if (code !== reasonCodes.budgetSpent) return text
  return text
    .replace(
      lateCommit,
      'It reached its commit after $1 ms, when its budget was already spent ($2). Increase budgetMs, or do less in one transaction.',
    )
    .replace(missingVotes, 'The $1 ran out during the commit ($2). Run `verdict status` to check the services.')
}

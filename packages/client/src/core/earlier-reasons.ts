import { type Reason, reasonCodes } from '@verdict/protocol'

// Extracts facts that earlier releases report only in the message of a reason. Parsing is safe because released
// messages cannot change. Put new facts in fields of `Reason` instead.

/**
 * Patterns for the messages of a spent budget. They capture the only participant that had not voted, or the target of
 * the last unanswered call.
 */
const budgetSpentPatterns = [
  /^Not all have voted[^:]*: ([\w-]+) [^;]*$/,
  /was spent before (?:[^,]+, )*([\w-]+)\.\S+(?: \(called by [\w-]+\))? answered\./,
]

/** Recovers `waitingFor` for a reason that was created, stored or forwarded by a release before 0.5. */
export function waitingForBefore05({ code, message }: Reason): string | undefined {
  if (code !== reasonCodes.budgetSpent) return undefined
  return budgetSpentPatterns.map((pattern) => pattern.exec(message)?.[1]).find((name) => name !== undefined)
}

/** Whether release 0.4 has refused a reminder, which it mistakes for an empty HTTP request. */
export function refusesReminderIn04({ code, message }: Reason): boolean {
  return code === reasonCodes.invalidInput && message.endsWith('is not one HTTP/1.1 request.')
}

/** Whether a release before 0.4 has refused a reserved operation that it does not know, such as `stock.(http)`. */
export function lacksOperationBefore04({ code, message }: Reason, name: string): boolean {
  return code === reasonCodes.unknownOperation && message.includes(name)
}

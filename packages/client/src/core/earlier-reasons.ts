import { type Reason, reasonCodes } from '@verdict/protocol'

// Facts that earlier releases state only in the message of a reason. Their texts cannot change any more. A new fact belongs in a field of `Reason`.

/** Messages of a spent budget, with the participant whose vote alone was missing, or that got the latest of the unanswered calls. */
const lateMessages = [
  /^Not all have voted[^:]*: ([\w-]+) [^;]*$/,
  /was spent before (?:[^,]+, )*([\w-]+)\.\S+(?: \(called by [\w-]+\))? answered\./,
]

/** The `waitingFor` of a reason that a release before 0.5 has made, stored or passed on. */
export function waitingForBefore05({ code, message }: Reason): string | undefined {
  if (code !== reasonCodes.budgetSpent) return undefined
  return lateMessages.map((pattern) => pattern.exec(message)?.[1]).find((name) => name !== undefined)
}

/** Whether this is how release 0.4 refuses a reminder, which it takes for an empty HTTP request. */
export function refusesReminderIn04({ code, message }: Reason): boolean {
  return code === reasonCodes.invalidInput && message.endsWith('is not one HTTP/1.1 request.')
}

/** Whether this is how a release before 0.4 refuses a reserved operation, such as `stock.(http)`. */
export function lacksOperationBefore04({ code, message }: Reason, name: string): boolean {
  return code === reasonCodes.unknownOperation && message.includes(name)
}

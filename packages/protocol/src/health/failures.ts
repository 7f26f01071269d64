import { localOperation } from '../messages/delegation.ts'
import { protocolErrors } from '../model/protocol-error.ts'
import { cutText, type Reason, reasonCodes } from '../model/reason.ts'
import { classifyReason } from '../model/reason-class.ts'
import type { FailureCause } from './failure-window.ts'

/** The text of PostgreSQL's `RAISE` or MySQL's `SIGNAL`, after the words with which the resources introduce it. */
const raisedText = /(?<=\(SQLSTATE P0\w+\)| with RAISE(?: \(SQLSTATE \w+\))?|\(error 164[34]\)): .*/s

/** A refused request has the first code in the callback, and the second in a called service. */
const requestCodes = [reasonCodes.clientAborted, reasonCodes.nestedCall]
const sqlCodes = [reasonCodes.resourceRefused]

/** Causes that share a code. The first pattern that matches the message applies. */
const hints: readonly { hint: AbortHint; codes: readonly string[]; pattern: RegExp }[] = [
  { hint: 'threw', codes: [reasonCodes.clientAborted], pattern: /callback threw/ },
  { hint: 'other-host-name', codes: requestCodes, pattern: /Use the same host name/ },
  { hint: 'undeclared-origin', codes: requestCodes, pattern: /request to http.*declare/i },
  { hint: 'request-cancelled', codes: requestCodes, pattern: /given up before its response/ },
  { hint: 'request-too-large', codes: requestCodes, pattern: /request to \S+ has more than \d+ bytes/ },
  { hint: 'unreachable', codes: [reasonCodes.budgetSpent], pattern: / ([\w-]+)\.\S+ answered\. No instance of \1 was/ },
  { hint: 'raised', codes: sqlCodes, pattern: raisedText },
  { hint: 'constraint', codes: sqlCodes, pattern: /constraint was violated|\(error (1048|1062|1451|1452|3819|4025)\)/ },
  { hint: 'bad-value', codes: sqlCodes, pattern: /\(SQLSTATE 22|\(error (1264|1265|1292|1365|1366|1406|1690)\)/ },
  { hint: 'database-lost', codes: sqlCodes, pattern: /connection to .* lost|\(SQLSTATE 57P0|\(error (1053|1927)\)/ },
  { hint: 'statement', codes: sqlCodes, pattern: /\((SQLSTATE|error) \w+\)|cancelled a statement|its option timeout/ },
]

type RequestHint = 'other-host-name' | 'undeclared-origin' | 'request-cancelled' | 'request-too-large'
type SqlHint = 'raised' | 'constraint' | 'bad-value' | 'database-lost' | 'statement'
export type AbortHint = 'threw' | 'unreachable' | RequestHint | SqlHint

/** Names the cause of an abort more exactly than its code does, without any text of its message. */
export function abortHintOf(code: string, message: string): AbortHint | undefined {
  return hints.find(({ codes, pattern }) => codes.includes(code) && pattern.test(message))?.hint
}

/** Whether a code has several causes, which a hint tells apart. */
export function mayHaveHint(code: string): boolean {
  return hints.some(({ codes }) => codes.includes(code))
}

/** Removes the text that a trigger or a stored function has raised, because it may contain values of rows. */
export function withoutRaisedText(message: string): string {
  return message.replace(raisedText, ': a trigger or function raised an error, whose text is not shown.')
}

/** A method and a real path, which may contain personal data. */
const requestLine = /\b([A-Z]{3,16}) \/\S*/g

/**
 * Returns the cause if a reason is a failure that operators should see. Returns undefined for a business refusal, such
 * as "sold out".
 */
export function failureCauseOf({ code, message, retryable, status, operation }: Reason): FailureCause | undefined {
  // Like an error of the transaction's callback, an error of code given to `tx.local` may be intended.
  if (code === reasonCodes.operationFailed && operation === localOperation) return undefined
  const failure = classifyReason(code)?.failure ?? (Object.hasOwn(protocolErrors, code) ? 'other' : 'none')
  if (failure === 'none' || status !== undefined) return undefined
  return { code, message: cutText(withoutRaisedText(message).replace(requestLine, '$1 /…')), retryable }
}

import { localOperation } from '../messages/delegation.ts'
import { protocolErrors } from '../model/protocol-error.ts'
import { cutText, type Reason, reasonCodes } from '../model/reason.ts'
import type { FailureCause } from './failure-window.ts'

/**
 * Verdict's own reasons that are a normal result: the application, an operator or a deployment has ended the
 * transaction. Applications use `conflict` and `expired` for their own refusals too.
 */
const intended: readonly string[] = [
  reasonCodes.clientAborted,
  reasonCodes.operatorAborted,
  reasonCodes.invalidInput,
  reasonCodes.draining,
  reasonCodes.conflict,
  reasonCodes.expired,
  reasonCodes.leaseLost,
  reasonCodes.settingChanged,
]

const failureCodes: ReadonlySet<string> = new Set(
  [...Object.values(reasonCodes), ...Object.keys(protocolErrors)].filter((code) => !intended.includes(code)),
)

/** A method and a real path, which may contain personal data. */
const requestLine = /\b([A-Z]{3,16}) \/\S*/g

/**
 * Returns the cause if a reason is a failure that operators should see. Returns undefined for a business refusal, such
 * as "sold out".
 */
export function failureCauseOf({ code, message, retryable, status, operation }: Reason): FailureCause | undefined {
  // Like an error of the transaction's callback, an error of code given to `tx.local` may be intended.
  if (code === reasonCodes.operationFailed && operation === localOperation) return undefined
  if (!failureCodes.has(code) || status !== undefined) return undefined
  return { code, message: cutText(message.replace(requestLine, '$1 /…')), retryable }
}

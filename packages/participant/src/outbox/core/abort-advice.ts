import { cutReason, type Reason, reasonCodes } from '@verdict/protocol'
import { appendMessage, httpOperation, isStatusCode } from '@verdict/protocol/internal'

/** Adds the remedies of a deferred call to the reason with which its transaction has aborted. */
export function withJobAdvice(reason: Reason): Reason {
  const advice = adviceFor(reason)
  return advice === undefined ? reason : cutReason({ ...reason, message: appendMessage(reason.message, advice) })
}

function adviceFor({ code, operation, status }: Reason): string | undefined {
  if (isStatusCode(code))
    return `If the call should continue after this status, send the request in allowRefusal(${status}, () => …), or in outside(() => …) to use the network. If the call should end and start its compensation, throw refuse(…).`
  if (code === reasonCodes.callNotAllowed && operation === httpOperation)
    return 'If the request need not commit together with the deferred call, send it in outside(() => …).'
  return undefined
}

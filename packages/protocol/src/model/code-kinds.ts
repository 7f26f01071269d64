import { protocolErrors } from './protocol-error.ts'
import { reasonCodes } from './reason.ts'

// The code of a reason is one of Verdict's own, the HTTP status of a route, or a refusal that a service has chosen.

const verdictCodes: ReadonlySet<string> = new Set([...Object.values(reasonCodes), ...Object.keys(protocolErrors)])

/** Whether a code is one of Verdict's own, as opposed to that of a refusal or a status. */
export function isVerdictCode(code: string): boolean {
  return verdictCodes.has(code)
}

/** Whether a code stands for the status with which a route has responded, such as `http-404`. */
export function isStatusCode(code: string): boolean {
  return /^http-\d{3}$/.test(code)
}

import { currentCalls, isStrictService } from '@verdict/context'
import { warnOnce } from '@verdict/protocol/internal'

/**
 * Whether the requests of the running code are in the strict mode of `startService`, by this process or by a caller
 * (rule H9).
 */
export function isStrict(): boolean {
  return isStrictService(currentCalls()?.strictHttp)
}

/**
 * Reports a request that may have another result than on the network. That mode refuses it, and the error is returned
 * (rule H1).
 */
export function reportDifference(message: string): Error | undefined {
  if (isStrict()) return currentCalls()?.fail(message)
  warnOnce(message, { code: 'VERDICT_REQUEST_DIFFERS' })
  return undefined
}

import { captureContext } from '../capture-context.ts'
import { joinableCalls } from '../current.ts'
import { holdLateWork } from '../late-work.ts'
import { serviceAt } from './declarations.ts'
import type { Holdable } from './holdable.ts'
import { checkLateRequest, mayWrite, usesNetworkInJob, whileReleasing } from './network-requests.ts'

/**
 * Holds a late request to a declared service until the outcome. After a commit it uses the network (rule H10).
 * @returns what `holdRequest` returns
 */
export function holdLateRequest(request: Holdable, url: URL): (() => boolean) | undefined {
  const { method, header } = request
  if (usesNetworkInJob(method, header)) return undefined
  const what = `${method} request to ${serviceAt(url) ?? url.origin}`
  // A request that is on its way to the network can no longer take part.
  const outcome = holdLateWork('separate', `a ${what}`)
  if (outcome === undefined) return undefined
  let isHeld = true
  const release = (error: Error | undefined): void => {
    if (!isHeld) return
    isHeld = false
    if (error === undefined) whileReleasing(() => request.send())
    else request.fail(error)
  }
  void outcome.then(() => release(isHeld ? checkLateRequest(method, url, header) : undefined), release)
  const here = captureContext()
  return () => {
    if (!isHeld) return false
    isHeld = false
    // Otherwise a slow transaction would commit without a request that never had a chance to be sent.
    const message = `A ${what} was given up while it waited for the outcome of the transaction that had left its code running. Make the request in afterCommit.`
    if (mayWrite(method)) here(() => joinableCalls()?.fail(message, true))
    return true
  }
}

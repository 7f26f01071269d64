// A redirect in reply to a write usually means that the route has not run, as when a service enforces HTTPS (rule H2).
// Only 303 reports a result.
import { type Allowance, type RequestHead, serviceAt, splitMessage } from '@verdict/context'
import type { ParticipantName } from '@verdict/protocol'
import type { OutgoingCalls } from '@verdict/protocol/internal'

/** A request to a declared service. */
export interface SentRequest {
  readonly calls: OutgoingCalls
  readonly participant: ParticipantName
  readonly url: URL
  readonly head: RequestHead
  readonly allowance: Allowance | undefined
}

/** A redirect by 307 or 308 that the client has yet to follow. */
interface PendingRedirect {
  readonly request: string
  readonly end: () => void
}

const readingMethods = ['GET', 'HEAD', 'OPTIONS']

const pending = new WeakMap<OutgoingCalls, PendingRedirect[]>()

const describe = (method: string, url: URL): string => `${method} ${url.pathname} of ${serviceAt(url)}`

/** Notes a request that is being sent, which may follow a redirect. */
export function noteRequest({ calls, url, head }: SentRequest): void {
  const redirects = pending.get(calls)
  const index = redirects?.findIndex(({ request }) => request === describe(head.method, url)) ?? -1
  if (index >= 0) redirects?.splice(index, 1)[0]?.end()
}

/** Forbids the commit after a redirect of a write, unless the client sends the same write to a declared service. */
export function checkRedirect({ calls, participant, url, head }: SentRequest, response: Buffer): void {
  if (readingMethods.includes(head.method)) return
  const text = splitMessage(response).head
  const [, status] = /^HTTP\/1\.1 (30[1278])/.exec(text) ?? []
  if (status === undefined) return
  const what = `${participant} redirected ${head.method} ${url.pathname} with ${status}`
  const [, location] = /^location:\s*(.*)/im.exec(text) ?? []
  const target = location === undefined ? null : URL.parse(location, url.href)
  if (status === '301' || status === '302')
    calls.forbidCommit(
      `${what}, so its work may not be done. Send the request to the final URL, with the headers that a proxy would add. A route that has done its work must redirect with 303.`,
    )
  else if (target === null || serviceAt(target) === undefined)
    calls.forbidCommit(`${what} to a URL that is not declared, so its work is not done. Add that URL to calls.`)
  else {
    const failure = `${what}, and the client did not follow, so its work is not done. Send the request to ${target.origin}${target.pathname}.`
    const redirect = { request: describe(head.method, target), end: calls.track(what, failure) }
    pending.set(calls, [...(pending.get(calls) ?? []), redirect])
  }
}

/** The callbacks of `allowRefusal` in which a write was redirected. */
const redirected = new WeakSet<Allowance>()

/**
 * Forbids the commit if an allowed refusal follows a redirect of a write. A client that follows redirects shows only
 * the refusal, but the request before it was accepted, and is not undone (rule C8). So is a refused GET, if its service
 * has set no savepoint.
 */
export function checkRefusal(request: SentRequest, response: Buffer, isUndone: boolean): void {
  const { calls, participant, head, allowance } = request
  if (allowance === undefined) return
  const [, status = ''] = /^HTTP\/1\.1 (\d{3})/.exec(splitMessage(response).head) ?? []
  if (/^30[12378]/.test(status) && !readingMethods.includes(head.method)) redirected.add(allowance)
  if (!allowance.codes.includes(`http-${status}`)) return
  if (!isUndone)
    calls.forbidCommit(
      `${participant} responded to ${head.method} with ${status}, but has not undone the request for allowRefusal. Make the request outside allowRefusal, because that status does not abort the transaction after a read.`,
    )
  else if (redirected.has(allowance))
    calls.forbidCommit(
      `${participant} responded with ${status} after a redirect, and allowRefusal cannot undo the redirected request. Send the request to the final URL, or pass redirect: 'manual'.`,
    )
}

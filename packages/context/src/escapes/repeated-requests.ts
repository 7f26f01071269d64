// In a transaction a request takes effect once, so the author of a deferred call may expect that too.
import { currentContext } from '../current.ts'
import { serviceAt } from '../http/declarations.ts'
import { inContextOf } from '../http/joined-requests.ts'
import { reportEscape } from './report.ts'

/** The diagnostics channels on which Node announces requests of `fetch` and of `node:http`. */
export const requestChannels: readonly string[] = ['undici:request:create', 'http.client.request.start']

/** A request of undici, which has an `origin`, or of `node:http`. */
interface AnnouncedRequest {
  readonly method: string
  readonly path: string
  /** In undici, a list of names and values, or in older versions the header lines. */
  readonly headers?: string | readonly unknown[]
  readonly origin?: string | URL
  readonly protocol?: string
  getHeader?(name: string): unknown
}

/** Reports a POST or PATCH without a key that a deferred call sends to a declared service. */
export function checkRequest(message: unknown): void {
  const { request } = message as { readonly request: AnnouncedRequest }
  const { phase, operation } = inContextOf(request, currentContext)
  if (phase !== 'running' || !operation?.isDeferred || !['POST', 'PATCH'].includes(request.method)) return
  const origin = String(request.origin ?? `${request.protocol}//${String(request.getHeader?.('host'))}`)
  const url = URL.parse(request.path, origin)
  const service = url === null ? undefined : serviceAt(url)
  const hasKey = request.getHeader?.('idempotency-key') ?? /idempotency-key/i.test(String(request.headers))
  if (service === undefined || hasKey) return
  reportEscape(
    `The deferred call ${operation.participant}.${operation.operation} sends a ${request.method} request to ${service}. The request is not part of a transaction, so a retry of the call repeats it. Defer a call to that service, or send the request in outside(() => verdict.join(…, { idempotencyKey: key })). If a repeat is harmless, make the request in outside(() => …).`,
    [service],
  )
}

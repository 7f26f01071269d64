import { Agent, type ClientRequest, type RequestOptions } from 'node:http'
import { watchNodeRequest } from './code-activity.ts'
import { originInHeader, originOf, takeOver } from './guard-node-http.ts'
import { headerOfRequest } from './header-value.ts'
import { holdRequest } from './held-requests.ts'
import { isJoined, markJoined } from './joined-requests.ts'
import { mayBeInTransaction, urlsOf } from './network-requests.ts'
import { headerOf, readRequestHead, requestLength } from './request-bytes.ts'

/** The method by which a request asks its agent for a socket. Node's types omit it. */
interface AddsRequests {
  addRequest: (this: Agent, request: ClientRequest, options: RequestOptions, ...others: readonly unknown[]) => void
}

/**
 * Holds the requests of all agents that use the method of Node's base class. The guard refuses those of other agents at
 * once.
 */
export function holdNodeRequests(): void {
  const prototype = Agent.prototype as Agent & AddsRequests
  const { addRequest } = prototype
  prototype.addRequest = function (request, options, ...others) {
    addOrHold(request, options, () => addRequest.call(this, request, options, ...others))
  }
}

/**
 * Calls `add` now, or when the request is no longer held. To its client, a held request is one that waits for a socket
 * of its agent. So it occupies no connection, and the timeout of its socket has not begun.
 */
export function addOrHold(request: ClientRequest, options: RequestOptions, add: () => void): void {
  if (!mayBeInTransaction() || isJoined(request) || !hold(request, options, add)) add()
}

/** Returns whether the request is held. */
function hold(request: ClientRequest, options: RequestOptions, add: () => void): boolean {
  const destroy = request.destroy.bind(request)
  // A request reports its error only when it is given a socket, or none.
  const giveNoSocket = (): void => request.onSocket(undefined as never)
  const cancel = holdRequest({
    method: request.method,
    urls: urlsOf(request.path, originOf(request, options?.port), originInHeader(request)),
    header: (name) => headerOfRequest(request, name),
    bytes: () => request.writableLength,
    body: () => bufferedBody(request),
    send() {
      watchNodeRequest(request)
      try {
        add()
      } catch (error) {
        destroy(error as Error) // the caller of `request` would have received it
        giveNoSocket()
      }
    },
    fail(error) {
      takeOver(request)
      destroy(error)
      giveNoSocket()
    },
  })
  if (cancel === undefined) return false
  markJoined(request)
  request.destroy = (error) => {
    destroy(error)
    if (cancel()) giveNoSocket()
    return request
  }
  return true
}

/** Node keeps what is written to a request without a socket in `outputData`, which is not documented. */
function bufferedBody(request: ClientRequest): string {
  const parts: readonly { readonly data: string }[] = Object(request).outputData ?? []
  const bytes = Buffer.concat(parts.map(({ data }) => Buffer.from(data)))
  const head = readRequestHead(bytes)
  if (head === undefined || requestLength(bytes, head) === undefined) return ''
  const body = bytes.toString('utf8', head.bodyAt)
  return headerOf(head, 'transfer-encoding') ? body.replace(/(^|\r\n)[\da-f]+\r\n(\r\n$)?/g, '') : body
}

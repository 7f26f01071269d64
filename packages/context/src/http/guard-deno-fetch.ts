import { runsInSnapshot } from '../current.ts'
import { isDeclared } from './declarations.ts'
import { checkNetworkRequest, mayBeInTransaction, mayWrite } from './network-requests.ts'

const remedy = 'The fetch of Deno cannot take part in transactions. Run the service on Node.js.'

/**
 * Deno's `fetch` has no dispatcher and announces nothing, so the global function is wrapped (rule H4). It refuses only
 * requests to declared services that may write, or that would bypass a snapshot. A correct program may make any other.
 */
export function guardDenoFetch(): void {
  const { fetch } = globalThis
  if (!('deno' in process.versions) || takesDispatcher(fetch)) return
  globalThis.fetch = (input, init) => {
    const error = mayBeInTransaction() ? checkRequest(input, init) : undefined
    return error ? Promise.reject(new TypeError('fetch failed', { cause: error })) : fetch(input, init)
  }
}

function checkRequest(...[input, init]: Parameters<typeof fetch>): Error | undefined {
  const request = input instanceof Request ? input : { url: String(input), method: 'GET' }
  const method = init?.method ?? request.method
  const url = URL.parse(request.url)
  if (url === null || !isDeclared(url) || !(mayWrite(method) || runsInSnapshot())) return undefined
  return checkNetworkRequest(method, [url], remedy)
}

/** Whether the application has installed undici's `fetch` instead, whose requests take part. */
function takesDispatcher(send: typeof fetch): boolean {
  let isRead = false
  const get = (): void => {
    isRead = true
  }
  const init = Object.defineProperty({}, 'dispatcher', { get })
  new Promise((resolve) => resolve(send('data:,', init))).catch(() => undefined)
  return isRead
}

import { context, createContextKey } from '@opentelemetry/api'
import { currentCalls, currentContext, hasOtherVersions, refuseInOtherVersion } from '@verdict/protocol/internal'
import { RequestSocket } from './request-socket.ts'
import { declarations, isDeclared, serviceAt } from './services.ts'

// Decides what becomes of a request. `urls` are those that it may be meant for, since a request names its destination in several places.

/** False for most requests of a process, which then need no further look. */
export function mayBeInTransaction(): boolean {
  return currentCalls() !== undefined || hasOtherVersions()
}

/** Returns the socket for a request that takes part in the surrounding transaction, the error for one that is refused, or undefined to use the network. */
export function socketFor(urls: readonly URL[]): RequestSocket | Error | undefined {
  const calls = currentCalls()
  if (calls === undefined) return undefined
  const url = urls.find(isDeclared)
  if (url === undefined) return undefined
  const participant = serviceAt(url)
  if (participant === undefined)
    return calls.fail(
      `A request to ${url.origin} has a path that none of the services in joinHttp has, so it would commit independently. Declare the service without a path, or make the request in outside(() => …).`,
    )
  try {
    return new RequestSocket(calls, participant)
  } catch (error) {
    return error as Error
  }
}

/**
 * Checks a request that is about to use the network. In a transaction, one to a declared origin is refused (rule H4), and in strict mode so is every
 * other one that may write.
 * @param remedy says how the request's client can take part
 * @returns the error with which the request must be stopped
 */
export function checkNetworkRequest(method: string, urls: readonly URL[], remedy: string): Error | undefined {
  const calls = currentCalls()
  if (calls === undefined) {
    const refusal = urls.some(isDeclared) ? refuseInOtherVersion('joinHttp') : undefined
    return refusal === undefined ? undefined : new Error(refusal)
  }
  const declared = urls.find(serviceAt) ?? urls.find(isDeclared)
  if (declared !== undefined)
    return calls.fail(
      `A request to ${serviceAt(declared) ?? declared.origin} would have used the network, and committed independently of the transaction. ${remedy}`,
    )
  if (!isForbiddenWrite(method, urls)) return undefined
  return calls.fail(
    `A ${method} request to ${urls[0]?.origin ?? 'an unknown origin'} would commit independently of the transaction, and joinHttp is strict. Declare the service in joinHttp, send the request after the commit with tx.after, or add the origin to the allow option if its requests only read.`,
  )
}

/** CONNECT only opens the tunnel of another request, which is checked itself. */
const readingMethods: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS', 'QUERY', 'CONNECT'])

/** The key with which the exporters of OpenTelemetry mark their own requests. They start in the context of whichever span has ended. */
const exporting = createContextKey('OpenTelemetry SDK Context Key SUPPRESS_TRACING')

function isForbiddenWrite(method: string, urls: readonly URL[]): boolean {
  if (!declarations.isStrict || readingMethods.has(method.toUpperCase())) return false
  const { phase } = currentContext()
  // Later requests are usually those of a logger or another batching client, whose timer happened to start in the transaction.
  if (phase !== 'running' && phase !== 'draining') return false
  return !urls.some(({ origin }) => declarations.allowed.has(origin)) && context.active().getValue(exporting) !== true
}

/** Returns the valid URLs that these origins give with a path. The path itself is a URL in a request to a proxy. */
export function urlsOf(path: string, ...origins: readonly string[]): URL[] {
  const texts = /^https?:/i.test(path) ? [path] : origins.map((origin) => origin + (path.startsWith('/') ? path : ''))
  return texts.flatMap((text) => URL.parse(text) ?? [])
}

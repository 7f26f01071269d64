import { subscribe } from 'node:diagnostics_channel'
import { currentContext, sharedValue, warnOnce } from '@verdict/protocol/internal'
import { runningOperation } from './current-session.ts'

/** The diagnostics channels on which Node announces requests of `fetch` and of `node:http`. */
const channels = ['undici:request:create', 'http.client.request.start']

const subscription = sharedValue('HTTP request warning', () => ({ isActive: false }))

/**
 * Warns once for each operation that sends an HTTP request, and once for functions of transactions. Such a request is not undone by an abort, and is sent
 * again if the code runs again. It is not refused, since it may only read.
 */
export function warnOfHttpRequests(): void {
  if (subscription.isActive) return
  subscription.isActive = true
  for (const channel of channels) subscribe(channel, noteRequest)
}

function noteRequest(): void {
  const what = runningCode()
  if (what === undefined) return
  warnOnce(
    `${what} sends an HTTP request while it runs. The request is not undone if the transaction aborts, and is sent again if the transaction is retried. Send it after the commit instead, in an operation that you call with tx.after.`,
    { code: 'VERDICT_REQUEST', about: what },
  )
}

/** Names the operation or function that is running. Undefined, too, for work that it has started and left, such as the export of spans. */
function runningCode(): string | undefined {
  const run = runningOperation()
  if (run?.isDeferred) return undefined // it runs after the commit that it waited for
  if (run !== undefined) return `${run.participant}.${run.operation}`
  const { kind, phase } = currentContext()
  return kind === 'callback' && phase === 'running' ? 'The transaction callback' : undefined
}

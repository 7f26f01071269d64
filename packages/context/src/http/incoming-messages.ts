// The events of an upload or a download have the context of its socket, so these rows would commit by themselves:
//   await verdict.transaction(() => pipeline(request, parser, writer))
// Other streams are left alone, because a shared one, such as a client's socket, also carries the work of other code.
import { IncomingMessage } from 'node:http'
import { Readable } from 'node:stream'
import { sharedValue } from '@verdict/protocol/internal'
import { captureContext } from '../capture-context.ts'
import { currentContext } from '../current.ts'
import { type AroundListener, wrapListeners } from '../listeners.ts'

/** Node and undici do not export all of these classes. */
const incomingClasses: ReadonlySet<string | undefined> = new Set([
  'Http2ServerRequest',
  'ServerHttp2Stream',
  'ClientHttp2Stream',
  'BodyReadable',
])

const binding = sharedValue('binding of incoming messages', () => ({ isInstalled: false }))

/** From now on, a listener that a callback or an operation adds to an incoming message runs in its transaction. */
export function bindIncomingMessages(): void {
  if (binding.isInstalled) return
  binding.isInstalled = true
  wrapListeners(Readable.prototype, (stream) =>
    stream instanceof IncomingMessage || incomingClasses.has(stream.constructor?.name) ? whileRunning() : undefined,
  )
}

/** Once the callback or operation has ended, later events keep their own context. */
function whileRunning(): AroundListener | undefined {
  const { phase, operation, transaction } = currentContext()
  if (phase !== 'running') return undefined
  const within = captureContext()
  return (call) => {
    const found = currentContext()
    const isThere = found.operation === operation && found.transaction === transaction
    return !isThere && within(currentContext).phase === 'running' ? within(call) : call()
  }
}

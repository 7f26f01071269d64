import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { shutDownOn } from '../src/graceful-shutdown.ts'
import { defineParticipant } from '../src/index.ts'
import { MemoryStore } from './memory-store.ts'

// A service whose responses stay open until its parent sends `answer`. All but `/slow` are event streams.
const [, , others = '', protocol = 'HTTP/1'] = process.argv

/** Longer than the time in which a signal counts as a copy. */
const blockMs = 600

let hasBlocked = false
function blockWhileCopyArrives(): void {
  if (hasBlocked) return
  hasBlocked = true
  process.kill(process.pid, 'SIGINT')
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockMs)
}

if (others.includes('blocks')) process.on('SIGINT', blockWhileCopyArrives)
if (others === 'a framework') process.once('SIGINT', () => undefined)

const open: ServerResponse[] = []
process.on('message', (message) => {
  if (message === 'answer') {
    for (const response of open) response.end('served')
    process.disconnect?.()
  } else {
    const signal = message as NodeJS.Signals
    process.once(signal, () => console.error(`repeated ${signal}`))
    process.kill(process.pid, signal)
  }
})

const payments = defineParticipant({ name: 'payments', resource: new MemoryStore().resource(), operations: {} })
await payments.serve({ until: 'SIGINT', settings: { drainMs: 10 } })
shutDownOn('SIGTERM')

function answer({ url = '' }: IncomingMessage, response: ServerResponse): void {
  const begin = (): void => {
    if (url === '/set-header') response.setHeader('content-type', 'text/event-stream; charset=utf-8')
    else response.writeHead(200, { 'Content-Type': url.startsWith('/slow') ? 'text/plain' : 'text/event-stream' })
    response.write('data: hello\n\n')
  }
  response.shouldKeepAlive = false // an idle connection would keep the process alive for some seconds
  open.push(response)
  if (url === '/late') process.once('SIGINT', () => setTimeout(() => begin(), 150))
  else begin()
  process.send?.(url)
}
const server = protocol === 'HTTP/2' ? createHttp2Server(answer as never) : createServer(answer)
if (others === 'code that closes the server') process.on('SIGTERM', () => server.close(() => process.exit(7)))
server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port))

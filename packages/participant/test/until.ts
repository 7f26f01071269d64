import { AsyncLocalStorage } from 'node:async_hooks'
import { createServer } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo } from 'node:net'
import process, { exit } from 'node:process'
import { defineParticipant } from '../src/index.ts'
import { MemoryStore } from './memory-store.ts'

// A service that answers its requests when its parent sends a message. Other code in it may listen for the signal, too.
const [, , others = 'no other listener', protocol = 'HTTP/1'] = process.argv

/** Identifies the request that is being answered. The server was started in the context of the first. */
const request = new AsyncLocalStorage<string>()

/** Keeps the process alive, as the connections of a pool do. */
const stayAlive = (): void => void setInterval(() => undefined, 1_000)

/** As NestJS and Terminus do: closes, stops listening, and sends the signal again. */
function sendAgainAfter(closingMs: number): void {
  const close = (): void => {
    setTimeout(() => {
      process.off('SIGTERM', close)
      process.kill(process.pid, 'SIGTERM')
    }, closingMs)
  }
  process.on('SIGTERM', close)
  stayAlive()
}

const listeners: Record<string, () => void> = {
  'no other listener': stayAlive,
  'code that ends the process when nothing is left to do': () =>
    process.once('SIGTERM', () => process.once('beforeExit', () => process.exit(7))),
  'telemetry, which ends the process': () => {
    setImmediate(() => process.on('SIGTERM', () => exit(request.getStore() === undefined ? 7 : 8)))
    stayAlive()
  },
  'code that closes the server, and ends the process': () => {
    process.on('SIGTERM', () => server.close((error?: Error) => exit(error === undefined ? 7 : 8)))
    stayAlive()
  },
  'a framework, which sends the signal again': () => sendAgainAfter(0),
  'a slow framework, which sends the signal again': () => sendAgainAfter(2_000),
  'code that does not end the process': () => {
    process.on('SIGTERM', () => undefined)
    stayAlive()
  },
}
listeners[others]?.()

const store = new MemoryStore()
const payments = defineParticipant({ name: 'payments', resource: store.resource(), operations: {} })
await request.run('the first', () => payments.serve({ until: 'SIGTERM', settings: { drainMs: 10 } }))

const answer = (_request: object, response: { end(text: string): unknown }): void => {
  process.once('message', () => {
    process.disconnect?.()
    response.end(store.log.includes('stop') ? 'stopped' : 'served')
  })
  process.send?.('asked')
}
const server = protocol === 'HTTP/2' ? createHttp2Server(answer) : createServer(answer)
if (!others.includes('framework')) {
  // A copy of the signal arrives just after the shutdown has begun, as it does under npm.
  const close = server.close.bind(server)
  Reflect.set(server, 'close', (done?: () => void) => {
    if (server.listening) process.kill(process.pid, 'SIGTERM')
    return close(done)
  })
}
server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port))

/**
 * Node keeps every writable stream until a full garbage collection, so V8 copies all that a closed socket refers to
 * into its old generation. These tests keep the sockets as Node does, and check what survives with them.
 */
import { channel } from 'node:diagnostics_channel'
import http from 'node:http'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { connect } from '@verdict/client'
import { currentContext } from '@verdict/context'
import { currentSession, defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { expect, onTestFinished, test } from 'vitest'
import { joinHttp } from '../src/index.ts'
import { listen } from './network.ts'

setFlagsFromString('--expose-gc')
const collectGarbage: () => void = runInNewContext('gc')

test('the closed sockets of a request keep neither its transaction, nor its operation, nor its response', async () => {
  await using cleanup = new AsyncDisposableStack()
  const inProcess = cleanup.use(await startInProcess())
  const verdict = cleanup.use(await connect({ owner: 'shop' }))
  const url = await listen(cleanup, http.createServer())
  const sockets: object[] = []
  const watched = new Map<string, WeakRef<object>>()
  const resource = memoryResource({})
  const server: http.RequestListener = (request, response) => {
    sockets.push(request.socket)
    watched.set('response', new WeakRef(response)).set('operation', new WeakRef(Object(currentContext().operation)))
    void currentSession(resource)
      .table.add('row', 1)
      .then(() => response.end('done'))
  }
  const stock = defineParticipant({
    name: 'stock',
    resource,
    callers: ['shop'],
    operations: {},
    http: { server, routes: ['POST /'] },
  })
  const serving = await stock.serve()
  cleanup.defer(() => serving.stop())
  joinHttp({ stock: url })
  onTestFinished(() => joinHttp({ stock: [] }))

  const order = async (tx: object): Promise<void> => {
    watched.set('transaction', new WeakRef(tx))
    const request = http.request(url, { method: 'POST' }).end()
    request.on('socket', (socket) => sockets.push(socket)).on('response', (response) => response.resume())
    await new Promise((resolve) => request.on('close', resolve))
  }
  // What the first transaction starts keeps its context, and the latest one is still in some variables.
  await verdict.transaction(order)
  await verdict.transaction(order)
  const ofSecond = [...watched]
  await verdict.transaction(order)
  await inProcess.idle()

  const findSurvivors = async (): Promise<readonly string[]> => {
    await setImmediate()
    collectGarbage()
    return ofSecond.flatMap(([name, reference]) => (reference.deref() ? [name] : []))
  }
  await expect.poll(findSurvivors).toEqual([])
  expect([resource.value('row'), sockets.length]).toEqual([3, 6])

  // Other code may report a response that has no socket. An error of a subscriber would end the process.
  const uncaught: unknown[] = []
  process.setUncaughtExceptionCaptureCallback((error) => void uncaught.push(error))
  cleanup.defer(() => process.setUncaughtExceptionCaptureCallback(null))
  channel('http.server.response.finish').publish({ request: {}, response: {} })
  await setImmediate()
  expect(uncaught).toEqual([])
})

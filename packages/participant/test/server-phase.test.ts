import { once } from 'node:events'
import http, { type RequestListener, type Server } from 'node:http'
import https from 'node:https'
import { expect, test } from 'vitest'
import { phaseOf } from '../src/http/server-phase.ts'

const listen = (server: Server): Promise<unknown> => once(server.listen(0, '127.0.0.1'), 'listening')

test.each<[string, (app: RequestListener) => Server]>([
  ['removeAllListeners', (app) => http.createServer(app).removeAllListeners('request')],
  ['removeListener', (app) => http.createServer(app).removeListener('request', app)],
  ['off', (app) => http.createServer(app).off('request', app)],
  ['removeAllListeners of node:https', (app) => https.createServer(app).removeAllListeners('request')],
])('an application follows its server after a library has replaced it with %s', async (_, serverWithout) => {
  const app: RequestListener = (__, response) => void response.end()
  const wrap = (server: Server): Server => server.on('request', (request, response) => app(request, response))
  const server = wrap(wrap(serverWithout(app)).removeAllListeners('request'))
  await using other = wrap(serverWithout(() => undefined))
  await listen(other)
  expect(phaseOf(app)).toBe('starting')
  await listen(server)
  expect(phaseOf(app)).toBe('listening')
  server.close()
  expect(phaseOf(app)).toBe('closing')
})

test('removeAllListeners without an event still removes every listener of a server', () => {
  const server = http.createServer(() => undefined)
  expect(server.removeAllListeners().eventNames()).toEqual([])
})

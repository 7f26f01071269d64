import { once } from 'node:events'
import { createServer, get, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import { OpenRequests } from '../src/open-requests.ts'

test('open requests are named oldest first, also after another one has closed twice', async () => {
  const requests = new OpenRequests()
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const open = async (path: string): Promise<ServerResponse> => {
    get({ host: '127.0.0.1', port, path, agent: false }, (response) => response.resume())
    return (await once(server, 'request'))[1]
  }
  const first = await open('/a')
  const others = [await open('/b'), await open('/c'), await open('/d')]
  await once(first.end(), 'close')
  first.emit('close')
  const description = requests.describe()
  await Promise.all(others.map((response) => once(response.end(), 'close')))
  expect(description).toBe('3 HTTP requests (GET /b, GET /c, GET /d)')
  expect(requests.describe()).toBe('0 HTTP requests ()')
})

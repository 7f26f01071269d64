// Release 0.7.0 exported no new names. It added options and commands, and accepted a client of Prisma 8.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { startService } from 'verdict'
import { startInProcess } from 'verdict/testing'
import { expect, test } from 'vitest'

test('a stub server answers for a mocked service, and its error status aborts the transaction', async () => {
  await using stub = createServer((request, response) => {
    response.writeHead(request.url === '/tea' ? 200 : 409).end('from the stub')
  })
  await once(stub.listen(0, '127.0.0.1'), 'listening')
  const stock = `http://127.0.0.1:${(stub.address() as AddressInfo).port}`
  await using _verdict = await startInProcess({ mocked: ['stock'] })
  await using orders = await startService({ name: 'orders', calls: { stock }, signals: [] })
  const reserve = (item: string) =>
    orders.transaction(async () => (await fetch(`${stock}/${item}`, { method: 'POST' })).text())
  expect((await reserve('tea')).value).toBe('from the stub')
  await expect(reserve('coffee')).rejects.toMatchObject({ name: 'TransactionAborted' })
})

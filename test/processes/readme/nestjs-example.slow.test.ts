import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createDatabases } from '../../../infra/examples/example.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { outputOfExample } from './example.ts'
import { startDev } from './program.ts'

test('the NestJS example publishes only the event of its committed order, after an outage of the stream and a restart', async () => {
  await using server = await startPostgres()
  const urls = await createDatabases('nestjs', server)
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-example-'))
  await using dev = await startDev(folder.path)
  const output = await outputOfExample('nestjs', folder.path, { ...dev.setting, ...urls })
  const order = '{"sku":"mug","quantity":4,"id":2}'
  expect(output.match(/(?<=^ {2}).*/gm)).toEqual([
    'POST /orders: 409 {"message":"Only 10 are left.","error":"Conflict","statusCode":409}',
    'Mugs in stock: 10. Orders: 0.',
    `POST /orders: 201 ${order}`,
    'Mugs in stock: 6. Orders: 1.',
    expect.stringMatching(new RegExp(`^stream: orders.placed ${order}, id \\S+\\.1$`)),
  ])
  expect(await query({ url: urls['ORDERS_DATABASE_URL'] ?? '' }, 'select from verdict.call')).toEqual([])
})

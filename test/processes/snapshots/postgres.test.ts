import { connect } from '@verdict/client'
import { defineParticipant, operation } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'

function bank(name: string, connectionString: string) {
  return defineParticipant({
    name,
    resource: postgres({ connectionString }),
    operations: {
      add: operation({
        input: z.number(),
        async run(cents, { sql }: PostgresSession) {
          await sql.query('update account set cents = cents + $1', [cents])
        },
      }),
      total: operation({
        input: z.undefined(),
        async run(_, { sql }: PostgresSession) {
          return (await sql.query<{ cents: number }>('select cents from account')).rows[0]?.cents
        },
      }),
    },
  })
}

type Bank = ReturnType<typeof bank>

test('a snapshot of two databases does not show a transfer that commits between its reads', async () => {
  await using stack = new AsyncDisposableStack()
  const server = await startPostgres()
  stack.defer(() => server.stop())
  const { world } = stack.use(await startInProcess())
  for (const name of ['north', 'south']) {
    await query(server, `create database ${name}`)
    const url = server.url.replace(/[^/]*$/, name)
    await query({ ...server, url }, 'create table account as select 100 as cents')
    stack.use(await bank(name, url).serve({ world }))
  }
  const verdict = stack.use(await connect({ world, owner: 'reports' }))
  const transfer = () =>
    verdict.transaction(async (tx) => {
      await tx.on<Bank>('north').add(-1)
      await tx.on<Bank>('south').add(1)
    })
  await transfer()
  const { value } = await verdict.snapshot(['north', 'south'], async (s) => {
    const north = await s.on<Bank>('north').total(undefined)
    await transfer()
    return { north, south: await s.on<Bank>('south').total(undefined), marks: s.marks['north'] }
  })
  expect(value).toEqual({ north: 99, south: 101, marks: { snapshot: expect.any(String), lsn: expect.any(String) } })
})

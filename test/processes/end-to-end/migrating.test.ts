import { connect } from '@verdict/client'
import { defineParticipant, refuse } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { connectNats, natsVariables, systemClock, systemRandom } from '@verdict/runtime'
import { memoryResource } from '@verdict/testing'
import { startService } from 'verdict'
import { expect, test, vi } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'

test('a migration at startup gets a table that a branch of the previous process had locked', async () => {
  await using resources = new AsyncDisposableStack()
  const nats = resources.use(await startNats())
  const database = resources.use(await startPostgres())
  vi.stubEnv(natsVariables.servers, nats.url)
  vi.stubEnv('DATABASE_URL', database.url)
  await query(database, "create table account as select 'anna' as id, 100 as cents")
  const { payments } = await import('../../../packages/testing/test/real-services.ts')
  const world = { clock: systemClock, random: systemRandom, bus: await connectNats({ name: 'n1' }) }
  resources.defer(() => world.bus.close())
  const group = await startMemoryReplica(world)
  resources.defer(() => group.stop())

  const migrating = Promise.withResolvers<void>()
  const stuck = defineParticipant({
    name: 'stuck',
    resource: memoryResource(),
    operations: {
      async wait(): Promise<void> {
        await migrating.promise
        throw refuse('too-late')
      },
    },
  })

  const settings = { drainMs: 10 }
  const before = await payments.serve({ settings })
  resources.use(await stuck.serve({ settings }))
  const client = resources.use(await connect({ owner: 'checkout' }))
  const charge = client.call<typeof payments>('payments').charge({ account: 'anna', cents: 1 })
  const wait = client.call<typeof stuck>('stuck').wait()
  const sale = client.submit([charge, wait], { budgetMs: 120_000 }).catch((error: Error) => error.name)
  const prepared = async () => (await query(database, 'select gid from pg_prepared_xacts')).length
  await expect.poll(prepared).toBe(1)
  await before.stop()
  expect(await prepared()).toBe(1)

  const migrate = () => {
    migrating.resolve()
    return query(database, "set lock_timeout = '20s'; alter table account add column name text")
  }
  resources.use(await payments.serve({ settings: { ...settings, sweepMs: 60_000 }, migrate }))
  expect(await sale).toBe('TransactionAborted')
  expect(await query(database, 'select * from account')).toEqual([{ id: 'anna', cents: 100, name: null }])
})

test.each(['running', 'down'])('a blocked migration names the prepared branch while NATS is %s', async (state) => {
  await using nats = await startNats()
  await using testDb = await TestDatabase.make()
  const earlier = await testDb.start()
  const note = await testDb.prepared(earlier, 'a1')
  if (state === 'down') await nats.stop()
  using warned = vi.spyOn(process, 'emitWarning')
  const starting = startService({
    name: 'payments',
    servers: nats.url,
    signals: [],
    database: postgres({ connectionString: testDb.server.url, strict: true }),
    migrate: () => testDb.sql('alter table account add column name text'),
  })
  await expect.poll(() => warned.mock.calls.flat().join()).toContain(`the prepared transaction ${note.id}`)
  await earlier.finish(note, 'aborted')
  await (await starting).stop()
})

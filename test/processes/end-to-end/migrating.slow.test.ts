import { execFileSync } from 'node:child_process'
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
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'

const alterTable = "set lock_timeout = '20s'; alter table account add column name text"

/** Blocks the event loop, as `execSync('prisma migrate deploy')` does. */
function migrateSync(url: string): void {
  const script = `const pool = new (require('pg').Pool)({ connectionString: process.argv[1] })
    pool.query(process.argv[2]).finally(() => pool.end())`
  execFileSync(process.execPath, ['-e', script, url, alterTable], { cwd: import.meta.dirname })
}

test.each(['an asynchronous', 'a synchronous'])('%s migration gets a table that a branch had locked', async (kind) => {
  await using resources = new AsyncDisposableStack()
  const nats = resources.use(await startNats())
  const database = resources.use(await startPostgres())
  vi.stubEnv(natsVariables.servers, nats.url)
  await query(database, "create table account as select 'anna' as id, 100 as cents")
  const payments = defineParticipant({
    name: 'payments',
    resource: postgres({ connectionString: database.url }),
    operations: {
      async charge(cents: number, { sql }): Promise<void> {
        await sql.query('update account set cents = cents - $1', [cents])
      },
    },
  })
  const world = { clock: systemClock, random: systemRandom, bus: await connectNats({ name: 'n1' }) }
  resources.defer(() => world.bus.close())
  const group = await startMemoryReplica(world)
  resources.defer(() => group.stop())

  const refusing = Promise.withResolvers<void>()
  const stuck = defineParticipant({
    name: 'stuck',
    resource: memoryResource(),
    operations: {
      async wait(): Promise<void> {
        await refusing.promise
        throw refuse('too-late')
      },
    },
  })

  const settings = { drainMs: 10 }
  const before = await payments.serve({ settings })
  resources.use(await stuck.serve({ settings }))
  const client = resources.use(await connect({ owner: 'checkout' }))
  const charge = client.call<typeof payments>('payments').charge(1)
  const wait = client.call<typeof stuck>('stuck').wait()
  const sale = client.submit([charge, wait], { budgetMs: 120_000 }).catch((error: Error) => error.name)
  const prepared = async () => (await query(database, 'select gid from pg_prepared_xacts')).length
  await expect.poll(prepared).toBe(1)
  await before.stop()
  expect(await prepared()).toBe(1)

  using warned = collectWarnings()
  const migrate = () => (kind === 'a synchronous' ? migrateSync(database.url) : query(database, alterTable))
  const starting = payments.serve({ settings: { ...settings, sweepMs: 60_000 }, migrate })
  await expect.poll(() => warned.messages.join()).toContain('its migration waits for')
  refusing.resolve()
  resources.use(await starting)
  expect(await sale).toBe('TransactionAborted')
  expect(await query(database, 'select * from account')).toEqual([{ id: 'anna', cents: 100, name: null }])
})

test.each(['running', 'down'])('a migration gets the rows of a prepared branch while NATS is %s', async (state) => {
  await using nats = await startNats()
  await using testDb = await TestDatabase.make()
  const earlier = await testDb.start()
  const note = await testDb.prepared(earlier, 'a1')
  if (state === 'down') await nats.stop()
  using warned = collectWarnings()
  let rows: unknown
  const starting = startService({
    name: 'payments',
    servers: nats.url,
    signals: [],
    database: postgres({ connectionString: testDb.server.url }),
    migrate: async () => {
      rows = await testDb.sql('select id from verdict.branch')
    },
  })
  await expect.poll(() => warned.messages.join()).toContain(`the prepared transaction ${note.id}`)
  await earlier.finish(note, 'committed')
  await (await starting).stop()
  expect(rows).toEqual([{ id: note.id }])
})

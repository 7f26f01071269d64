import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { connect } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, expect, expectTypeOf, test, vi } from 'vitest'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { ended } from '../../../infra/servers/process.ts'
import { startInProcess } from '../src/index.ts'
import { MemoryBus } from '../src/memory-bus.ts'

let server: PostgresServer
let sql: pg.Client
let services: typeof import('./real-services.ts')

beforeAll(async () => {
  server = await startPostgres()
  vi.stubEnv('DATABASE_URL', server.url)
  services = await import('./real-services.ts')
  sql = new pg.Client({ connectionString: server.url })
  await sql.connect()
  await sql.query("create table account as select unnest(array['anna', 'ben']) as id, 100 as cents")
})
afterEach(() => {
  vi.useRealTimers()
})
afterAll(async () => {
  vi.unstubAllEnvs()
  await sql.end()
  await server.stop()
})

test('a service can be tested repeatedly with its own database', async () => {
  const { payments } = services
  for (const left of [99, 98]) {
    await using verdict = await startInProcess({ participants: { payments } })
    const { value } = await verdict.client.transaction((tx) => tx.on('payments').charge({ account: 'anna', cents: 1 }))
    expectTypeOf(value).toEqualTypeOf<number | undefined>()
    expect(value).toBe(left)
  }
})

test('code that specifies no servers uses the Verdict of the test, regardless of the environment', async () => {
  let calls = 0
  await using elsewhere = createServer((socket) => {
    calls += 1
    socket.destroy()
  }).listen(0, '127.0.0.1')
  await once(elsewhere, 'listening')
  vi.stubEnv('VERDICT_NATS_URL', `nats://127.0.0.1:${(elsewhere.address() as AddressInfo).port}`)
  vi.stubEnv('VERDICT_NAMESPACE', 'elsewhere')
  const { payments } = services
  await using verdict = await startInProcess({ participants: { payments }, group: 'bank', namespace: 'town' })
  await using own = await connect<{ payments: typeof payments }>({ owner: 'checkout' })
  const { value } = await own.transaction((tx) => tx.on('payments').charge({ account: 'anna', cents: 0 }))
  expect(value).toBeTypeOf('number')
  await verdict.stop()
  await expect(own.transaction(() => 1)).rejects.toThrow('start it once for all of them')
  expect(calls).toBe(0)
  await expect(connect({ owner: 'checkout' })).rejects.toMatchObject({ code: 'no-nats' })
  expect(calls).toBeGreaterThan(0)
})

test('tests that run at the same time share a database and the name of a participant', async () => {
  const workers = Array.from({ length: 3 }, () => ({ payments: services.definePayments() }))
  const before = await sql.query<{ sum: string }>('select sum(cents) from account')
  await Promise.all(
    workers.map(async (participants) => {
      await using verdict = await startInProcess()
      const { world } = verdict
      await using _serving = await participants.payments.serve({ world })
      await using client = await connect<typeof participants>({ world, owner: 'test' })
      for (let nth = 0; nth < 10; nth += 1)
        await client.transaction((tx) => tx.on('payments').charge({ account: 'ben', cents: 1 }), {
          retry: 'contention',
        })
    }),
  )
  const after = await sql.query<{ sum: string }>('select sum(cents) from account')
  expect(Number(before.rows[0]?.sum) - Number(after.rows[0]?.sum)).toBe(30)
})

test.each<NonNullable<Parameters<typeof vi.useFakeTimers>[0]>>([
  {},
  { toFake: ['performance', 'hrtime', 'queueMicrotask', 'Date'] },
])('fake timers of a test do not block a transaction: %j', async (fake) => {
  vi.useFakeTimers(fake)
  const { payments } = services
  await using verdict = await startInProcess({ participants: { payments } })
  const charge = () => verdict.client.transaction((tx) => tx.on('payments').charge({ account: 'anna', cents: 1 }))
  expect((await charge()).outcome).toBe('committed')
})

test('a test that was killed leaves neither locks nor deferred calls to the next one', async () => {
  const program = ['--conditions=@verdict/source', join(import.meta.dirname, 'killed-process.ts')]
  const killed = spawn(process.execPath, program, { env: process.env, stdio: 'inherit' })
  const prepared = async () => (await sql.query('select gid from pg_prepared_xacts')).rowCount
  await expect.poll(prepared).toBe(1)
  killed.kill('SIGKILL')
  await ended(killed)
  const old = "select gid from pg_prepared_xacts where prepared < clock_timestamp() - interval '1 s'"
  await expect.poll(async () => (await sql.query(old)).rowCount).toBe(1)
  await sql.query("begin; create table other (); prepare transaction 'another one'")
  const left = await sql.query("update verdict.call set due = clock_timestamp() - interval '1 minute' returning key")
  expect(left.rowCount).toBe(1)
  const { payments } = services
  const readBen = async () => (await sql.query("select cents from account where id = 'ben'")).rows
  const before = await readBen()
  await using verdict = await startInProcess({ participants: { payments } })
  await verdict.client.transaction((tx) => tx.on('payments').charge({ account: 'anna', cents: 1 }))
  expect(await prepared()).toBe(1)
  await verdict.idle()
  expect([await readBen(), (await sql.query('select from verdict.call')).rowCount]).toEqual([before, 0])
  await sql.query("rollback prepared 'another one'")
})

test('a database without fsync is accepted only under startInProcess', async () => {
  await using fast = await startPostgres({ settings: { fsync: 'off' } })
  const define = (options: { durability?: 'full' } = {}) =>
    defineParticipant({
      name: 'fast',
      resource: postgres({ connectionString: fast.url, ...options }),
      operations: { write: async (_: null, { sql }) => void (await sql.query('create table item ()')) },
    })
  await using verdict = await startInProcess({ participants: { fast: define() } })
  expect((await verdict.client.transaction((tx) => tx.on('fast').write(null))).outcome).toBe('committed')
  const { world } = verdict
  await expect(define({ durability: 'full' }).serve({ world })).rejects.toThrow('fsync is off')
  await expect(define().serve({ world: { ...world, bus: new MemoryBus() } })).rejects.toThrow(
    "database: postgres(pool, { durability: 'weak' })",
  )
})

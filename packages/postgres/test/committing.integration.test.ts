import { afterAll, beforeAll, expect, test } from 'vitest'
import { debit, makeNote, opened, TestDatabase } from './test-database.ts'
import { Wire } from './wire.ts'

let testDb: TestDatabase
beforeAll(async () => {
  testDb = await TestDatabase.make({ settings: { wal_writer_delay: '10s', autovacuum: 'off' } }) // flushes are counted
})
afterAll(() => testDb[Symbol.asyncDispose]())

const commitNote = () => ({ ...makeNote(), rowAlways: false })

/**
 * Flushes of the write-ahead log. A session reports its counters when it ends. Before PostgreSQL 18 they include those
 * of the server's own processes.
 */
async function flushes(): Promise<number> {
  const [server] = await testDb.sql<{ version: number }>("select current_setting('server_version_num')::int as version")
  const [row] = await testDb.sql<{ flushes: string }>(
    Number(server?.version) >= 180_000
      ? "select sum(fsyncs) as flushes from pg_stat_io where object = 'wal' and backend_type = 'client backend'"
      : 'select wal_sync as flushes from pg_stat_wal',
  )
  return Number(row?.flushes)
}

test('a one-phase commit writes its row in one round trip, and keeps no lock and no prepared transaction', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start({ connectionString: wire.url })
  const branch = await testDb.debited(resource, 'a1')
  const before = wire.turns
  const note = commitNote()
  expect(await branch.commit(note)).toEqual({ kind: 'committed' })
  expect(wire.turns - before).toBe(1)
  expect(await testDb.gids()).toEqual([])
  expect(await resource.look(note.id)).toMatchObject({ state: 'committed', mode: 'lone', token: note.token })
  expect(await testDb.cents('a1')).toBe(99)
})

test('a branch sends its BEGIN with its first statement, even if that comes later', async () => {
  const branch = await (await testDb.start()).open({ lockTimeoutMs: 1_000 })
  const [before] = await testDb.sql<{ at: string }>('select clock_timestamp()::text as at')
  const { rows } = await branch.session.sql.query('select transaction_timestamp() > $1 as "isLater"', [before?.at])
  await branch.rollback()
  expect(rows).toEqual([{ isLater: true }])
})

test('it costs one flush, where a branch that is prepared first costs two', async () => {
  const count = 20
  const flushesOf = async (
    end: (resource: Awaited<ReturnType<TestDatabase['start']>>, of: string) => Promise<unknown>,
  ) => {
    const resource = await testDb.start()
    const before = await flushes()
    for (let n = 1; n <= count; n += 1) await end(resource, `a${10 + n}`)
    await resource.stop()
    return (await flushes()) - before
  }
  const alone = await flushesOf(async (resource, of) => (await testDb.debited(resource, of)).commit(commitNote()))
  const prepared = await flushesOf(async (resource, of) =>
    resource.finish(await testDb.prepared(resource, of), 'committed'),
  )
  expect([alone, prepared]).toEqual([count, 2 * count])
})

test('a deferred constraint that fails at COMMIT refuses the branch', async () => {
  await testDb.sql('create table parent (id int primary key)')
  await testDb.sql('create table child (parent int references parent deferrable initially deferred)')
  const resource = await testDb.start()
  const branch = await opened(resource)
  await branch.session.sql.query('insert into child values (1)')
  const note = commitNote()
  expect(await branch.commit(note)).toMatchObject({ kind: 'refused', reason: { code: 'resource-refused' } })
  expect(await resource.look(note.id)).toEqual({ state: 'nothing' })
})

test('a branch that an operation ended unnoticed is refused, and writes no row', async () => {
  const resource = await testDb.start()
  const branch = await opened(resource)
  await branch.session.sql.query("do $$ begin perform set_config('verdict.branch', 'other', true); end $$")
  await debit(branch, 'a2')
  const note = commitNote()
  expect(await branch.commit(note)).toMatchObject({ kind: 'refused' })
  expect(await resource.look(note.id)).toEqual({ state: 'nothing' })
  expect(await testDb.cents('a2')).toBe(100)
})

test('the server itself keeps a read-only branch from writing', async () => {
  const resource = await testDb.start()
  const branch = await resource.open({ lockTimeoutMs: 1_000, readOnly: true })
  await expect(debit(branch, 'a3')).rejects.toMatchObject({ code: '25006' })
  await branch.rollback()
  expect(await testDb.cents('a3')).toBe(100)
})

test('a COMMIT that is still running at the server is waited for: the tombstone shows whether it won', async () => {
  await using wire = await Wire.to(testDb.server.port)
  const resource = await testDb.start({ connectionString: wire.url })
  const branch = await testDb.debited(resource, 'a4')
  const note = commitNote()
  wire.loseAnswerTo('commit')
  expect(await branch.commit(note)).toEqual({ kind: 'busy' })
  let buried = await resource.tombstone(note.id, note.digest)
  while (buried === 'busy') buried = await resource.tombstone(note.id, note.digest)
  const { state } = await resource.look(note.id)
  expect([buried, state]).toEqual(buried === 'exists' ? ['exists', 'committed'] : ['done', 'aborted'])
  expect(await testDb.cents('a4')).toBe(state === 'committed' ? 99 : 100)
})

import { afterAll, beforeAll, expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { makeGid } from '../src/branch/gid.ts'
import { serverTimeline } from '../src/server/timeline.ts'
import { makeNote, opened, payments, TestDatabase } from './test-database.ts'

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

const elsewhere = serverTimeline('1', '00000001')

/** Prepares a transaction directly, as a branch of another server or timeline would have left it. */
async function preparedElsewhere(id: string): Promise<ReturnType<typeof makeNote>> {
  const note = makeNote()
  const gid = makeGid(payments, { ...note, history: elsewhere })
  await testDb.sql(
    `begin; update account set cents = cents - 1 where id = '${id}';
    insert into verdict.branch (id, participant, state, xid, digest, token)
      values ('${note.id}', 'payments', 'committed', pg_current_xact_id(), '${note.digest}', '${note.token}');
    prepare transaction '${gid}'`,
  )
  return note
}

test('a branch outlives a crash of the server between PREPARE and COMMIT PREPARED, and so do the connections', async () => {
  const resource = await testDb.start()
  const note = await testDb.prepared(resource, 'a1')
  const open = await testDb.debited(resource, 'a2')
  await testDb.server.kill()
  const errors: Error[] = []
  expect(await resource.finish(note, 'committed', (error) => errors.push(error))).toBe('busy')
  expect(errors.map((error) => resource.troubleCode?.(error))).toEqual(['unreachable'])
  await expect(resource.open({ lockTimeoutMs: 100 })).rejects.toMatchObject({ code: 'resource-refused' })
  await testDb.server.restart()
  expect(await resource.finish(note, 'committed')).toBe('done')
  expect(await testDb.cents('a1')).toBe(99)
  expect(await open.prepare(makeNote())).toMatchObject({ kind: 'refused' })
  expect(await resource.finish(await testDb.prepared(resource, 'a2'), 'committed')).toBe('done')
})

test('connections that the server ended while idle are opened again', async () => {
  const resource = await testDb.start()
  const [first, second] = [await testDb.prepared(resource, 'a1'), await testDb.prepared(resource, 'a2')]
  expect(await resource.finish(first, 'committed')).toBe('done')
  await testDb.server.restart()
  expect(await resource.finish(second, 'committed')).toBe('done')
  expect(await resource.finish(await testDb.prepared(resource, 'a1'), 'committed')).toBe('done')
})

test('a branch that an operator rolled back is absent, and so is one that has ended', async () => {
  const resource = await testDb.start()
  const note = await testDb.prepared(resource, 'a3')
  for (const gid of await testDb.gids()) await testDb.sql(`rollback prepared '${gid}'`)
  for (const ending of ['committed', 'aborted', 'discarded'] as const) {
    expect(await resource.finish(note, ending)).toBe('absent')
  }
  expect(await resource.look(note.id)).toEqual({ state: 'nothing' })
  const ended = await testDb.prepared(resource, 'a3')
  expect(await resource.finish(ended, 'committed')).toBe('done')
  expect(await resource.finish(ended, 'committed')).toBe('absent')
  expect(await resource.look(ended.id)).toMatchObject({ state: 'committed', token: ended.token })
})

test('an aborted branch leaves a row, a discarded one leaves none', async () => {
  const resource = await testDb.start()
  const [aborted, discarded] = [await testDb.prepared(resource, 'a4'), await testDb.prepared(resource, 'a5')]
  expect(await resource.finish(aborted, 'aborted')).toBe('done')
  expect(await resource.finish(discarded, 'discarded')).toBe('done')
  expect(await resource.look(aborted.id)).toEqual({ state: 'aborted' })
  expect(await resource.look(discarded.id)).toEqual({ state: 'nothing' })
  expect(await testDb.cents('a4')).toBe(100)
})

test('a branch that another session is ending is busy', async () => {
  const resource = await testDb.start()
  const note = await testDb.prepared(resource, 'a6')
  const answers = await Promise.all(Array.from({ length: 4 }, () => resource.finish(note, 'committed')))
  expect(answers.filter((answer) => answer === 'done')).toHaveLength(1)
  expect(await testDb.cents('a6')).toBe(99)
})

test('phase two works while every connection for branches waits for a lock', async () => {
  const resource = await testDb.start({ capacity: 4 })
  const connections = 5 // with the reserved slot
  const note = await testDb.prepared(resource, 'a7')
  const waiting = await Promise.all(Array.from({ length: connections }, () => resource.open({ lockTimeoutMs: 20_000 })))
  const debits = waiting.map(({ session }) =>
    session.sql.query("update account set cents = cents - 1 where id = 'a7'").then(() => 'went on'),
  )
  await expect(opened(resource)).rejects.toMatchObject({ reason: { code: 'overloaded', retryable: true } })
  const blocked = "select 1 from pg_stat_activity where wait_event_type = 'Lock'"
  await until(async () => (await testDb.sql(blocked)).length === connections) // all connections wait
  expect((await resource.look(note.id)).state).toBe('prepared')
  expect(await resource.finish(note, 'committed')).toBe('done')
  expect(await Promise.race(debits)).toBe('went on')
  await Promise.all([
    ...debits.map((debit) => debit.catch(() => 'ended')),
    ...waiting.map((branch) => branch.rollback()),
  ])
})

test('a tombstone keeps a branch of its id out; it returns busy for a row that is being written, and exists for a prepared branch', async () => {
  const resource = await testDb.start()
  const note = makeNote()
  expect(await resource.tombstone(note.id, note.digest)).toBe('done')
  expect(await resource.tombstone(note.id, note.digest)).toBe('exists')
  expect(await (await testDb.debited(resource, 'a8')).prepare(note)).toEqual({ kind: 'exists' })
  const prepared = await testDb.prepared(resource, 'a8')
  expect(await resource.tombstone(prepared.id, prepared.digest)).toBe('exists')
  expect(await resource.finish(prepared, 'discarded')).toBe('done')
  const underway = makeNote()
  const rival = await opened(resource)
  await rival.session.sql.query(
    "insert into verdict.branch (id, participant, state, xid, digest) values ($1, 'payments', 'aborted', pg_current_xact_id(), 'd')",
    [underway.id],
  )
  const errors: Error[] = []
  expect(await resource.tombstone(underway.id, underway.digest, (error) => errors.push(error))).toBe('busy')
  expect(errors.map((error) => resource.troubleCode?.(error))).toEqual(['held'])
  await rival.rollback()
})

test('a branch of another timeline is shown as changed, and only an outcome ends it', async () => {
  const resource = await testDb.start()
  const [first, second] = [await preparedElsewhere('a9'), await preparedElsewhere('a10')]
  expect(await resource.look(first.id)).toMatchObject({ state: 'prepared', history: 'changed' })
  expect((await resource.inDoubt(0, 10)).map(({ history }) => history)).toEqual(['changed', 'changed'])
  expect(await resource.finish(first, 'discarded')).toBe('busy')
  expect(await testDb.gids()).toHaveLength(2)
  expect(await resource.finish(first, 'committed')).toBe('done')
  expect(await resource.finish(second, 'aborted')).toBe('done')
  expect([await testDb.cents('a9'), await testDb.cents('a10')]).toEqual([99, 100])
})

test('a rolled back branch whose statement still runs has released its locks', async () => {
  const resource = await testDb.start()
  const branch = await testDb.debited(resource, 'a11')
  const sleeping = branch.session.sql.query('select pg_sleep(60)').catch((error: unknown) => resource.explain(error))
  await until(
    async () =>
      (await testDb.sql("select 1 from pg_stat_activity where query like '%pg_sleep(60)' and wait_event = 'PgSleep'"))
        .length === 1,
  )
  await branch.rollback()
  expect(await sleeping).toMatchObject({ retryable: true })
  expect(await resource.finish(await testDb.prepared(resource, 'a11'), 'committed')).toBe('done')
})

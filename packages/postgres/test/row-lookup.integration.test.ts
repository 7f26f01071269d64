import { encodePayload, groupOf, parseId, participantName } from '@verdict/protocol'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { makeNote, opened, TestDatabase } from './test-database.ts'

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

test('a committed row shows digest, token and results, byte for byte', async () => {
  const resource = await testDb.start()
  const results = [encodePayload({ n: 1 }, 'a'), encodePayload('\\x00"{,}', 'b'), encodePayload(undefined, 'c')]
  const trace = { traceparent: '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01' }
  const note = makeNote({ results, trace })
  await testDb.prepared(resource, 'a1', note)
  expect(await resource.look(note.id)).toMatchObject({ state: 'prepared', history: 'same', token: note.token })
  expect(await resource.finish(note, 'committed')).toBe('done')
  const row = await resource.look(note.id)
  expect(row).toEqual({ state: 'committed', mode: 'logged', digest: note.digest, token: note.token, results })
  const [stored] = await testDb.sql<{ trace: unknown }>(`select trace from verdict.branch where id = '${note.id}'`)
  expect(stored?.trace).toEqual(trace)
})

test('no results and an empty list of results differ', async () => {
  const resource = await testDb.start()
  const [none, empty] = [await testDb.prepared(resource, 'a1'), makeNote({ results: [] })]
  expect(await resource.finish(none, 'committed')).toBe('done')
  expect(await resource.finish(await testDb.prepared(resource, 'a1', empty), 'committed')).toBe('done')
  expect(await resource.look(none.id)).not.toHaveProperty('results')
  expect(await resource.look(empty.id)).toMatchObject({ results: [] })
})

test('the list of branches in doubt has those of this participant in this database, of the minimum age, oldest first', async () => {
  await testDb.sql('create database other')
  const otherDatabase = testDb.server.url.replace(/postgres$/, 'other')
  const [resource, other] = [await testDb.start(), await testDb.start({}, participantName('payments-eu'))]
  await testDb.sql('create table account (id text, cents integer)', otherDatabase)
  const far = await testDb.start({ connectionString: otherDatabase })
  await testDb.sql("begin; update account set cents = 1 where id = 'a50'; prepare transaction 'other-program'")
  const insert = await opened(far)
  await insert.session.sql.query("insert into account values ('x', 1)")
  const farNote = makeNote()
  expect(await insert.prepare(farNote)).toEqual({ kind: 'prepared' })
  const notes = [await testDb.prepared(resource, 'a2'), await testDb.prepared(resource, 'a3')]
  const foreign = await testDb.prepared(other, 'a4')
  const found = await resource.inDoubt(0, 10)
  expect(found).toEqual(notes.map(({ id, digest, token }) => ({ id, digest, token, history: 'same' })))
  expect((await resource.inDoubt(0, 1)).map(({ id }) => id)).toEqual([notes[0]?.id])
  expect(await resource.inDoubt(3_600_000, 10)).toEqual([])
  expect(await resource.look(farNote.id)).toEqual({ state: 'nothing' })
  expect(await resource.look(foreign.id)).toEqual({ state: 'nothing' })
  await expect(resource.finish(farNote, 'committed')).rejects.toThrow('belongs to another database')
  expect(await far.finish(farNote, 'committed')).toBe('done')
  for (const note of notes) expect(await resource.finish(note, 'discarded')).toBe('done')
  expect(await other.finish(foreign, 'discarded')).toBe('done')
  expect(await testDb.gids()).toEqual(['other-program'])
  await testDb.sql("rollback prepared 'other-program'")
})

test('two participants may use one database, each with a branch of the same id', async () => {
  const [payments, orders] = [await testDb.start(), await testDb.start({}, participantName('orders'))]
  const note = await testDb.prepared(payments, 'a5')
  await testDb.prepared(orders, 'a6', note)
  expect(await payments.finish(note, 'committed')).toBe('done')
  expect((await orders.look(note.id)).state).toBe('prepared')
  expect(await orders.finish(note, 'aborted')).toBe('done')
  expect([(await payments.look(note.id)).state, (await orders.look(note.id)).state]).toEqual(['committed', 'aborted'])
})

test('a row is reported only once the synchronous standby has it', async () => {
  const resource = await testDb.start()
  const notes = [await testDb.prepared(resource, 'a10'), await testDb.prepared(resource, 'a11')] as const
  expect(await resource.finish(notes[1], 'committed')).toBe('done')
  const branch = await testDb.debited(resource, 'a12')
  await branch.session.sql.query('set local synchronous_commit = off') // not the operation's to decide
  // From now on every commit waits for a standby that does not exist.
  await testDb.sql("alter system set synchronous_standby_names = 'absent'")
  await testDb.sql('select pg_reload_conf()')
  // A session that begins with the setting shows that all earlier sessions have been signalled to reload it.
  const setting = 'select 1 from pg_settings where name = $$synchronous_standby_names$$ and setting = $$absent$$'
  await until(async () => (await testDb.sql(setting)).length === 1) // the server has read its settings again
  const waiters = "from pg_stat_activity where wait_event = 'SyncRep'"
  const lastNote = makeNote()
  const answers = [resource.look(notes[0].id), resource.look(notes[1].id), branch.prepare(lastNote)] as const
  await until(async () => (await testDb.sql(`select 1 ${waiters}`)).length === 3) // all three wait for the standby
  expect(await testDb.gids()).toHaveLength(2) // it is listed before the standby has it
  // The wait is cancelled, so it is unknown whether the standby has it.
  await testDb.sql(`select pg_cancel_backend(pid) ${waiters}`)
  expect(await Promise.all(answers)).toEqual([{ state: 'underway' }, { state: 'underway' }, { kind: 'busy' }])
  await testDb.sql('alter system reset synchronous_standby_names')
  await testDb.sql('select pg_reload_conf()')
  await until(async () => (await resource.look(lastNote.id)).state === 'prepared') // the branch is seen
})

test('a sweep lists a committed row only once the synchronous standby has it', async () => {
  const resource = await testDb.start()
  const note = await testDb.prepared(resource, 'a13')
  const group = groupOf(note.id)
  await resource.finish(note, 'committed')
  await resource.raiseFloor(group, parseId(note.id).epoch)
  expect((await resource.collect(group, 100)).logged).toContainEqual(note) // leaves nothing to delete
  await testDb.sql("alter system set synchronous_standby_names = 'absent'")
  await testDb.sql('select pg_reload_conf()')
  const isSet = "select where current_setting('synchronous_standby_names') = 'absent'"
  await until(async () => (await testDb.sql(isSet)).length === 1) // the server has read its settings again
  await testDb.sql('checkpoint') // commits wait only after the checkpointer has read the setting
  const cancel = "select pg_cancel_backend(pid) from pg_stat_activity where wait_event = 'SyncRep'"
  await Promise.all([
    expect(resource.collect(group, 100)).rejects.toThrow('synchronous standby'),
    until(async () => (await testDb.sql(cancel)).length > 0),
  ])
  await testDb.sql('alter system reset synchronous_standby_names')
  await testDb.sql('select pg_reload_conf()')
})

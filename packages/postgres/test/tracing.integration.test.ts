import { context, trace } from '@opentelemetry/api'
import { version } from '@verdict/protocol/internal'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { Recorded, spanId } from '../../participant/test/recorded.ts'
import { debit, makeNote, opened, TestDatabase } from './test-database.ts'

let testDb: TestDatabase
let recorded: Recorded

beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

beforeEach(() => {
  recorded = new Recorded()
})
afterEach(() => recorded[Symbol.dispose]())

/** Runs work within a span of the test. */
async function within<T>(name: string, work: () => Promise<T>): Promise<T> {
  const span = trace.getTracer('test').startSpan(name)
  const result = await context.with(trace.setSpan(context.active(), span), work)
  span.end()
  return result
}

test('each statement of a prepare has a span until its own result', async () => {
  const branch = await testDb.debited(await testDb.start(), 'a1')
  await within('prepare', () => branch.prepare(makeNote()))
  expect(recorded.tree).toEqual(['INTERNAL prepare', '  CLIENT INSERT verdict.branch', '  CLIENT PREPARE TRANSACTION'])
  const [row, prepare] = [recorded.named('INSERT verdict.branch'), recorded.named('PREPARE TRANSACTION')]
  expect(recorded.moments).toEqual([
    'prepare begins',
    'INSERT verdict.branch begins',
    'PREPARE TRANSACTION begins',
    'INSERT verdict.branch ends',
    'PREPARE TRANSACTION ends',
    'prepare ends',
  ])
  expect(row).toMatchObject({
    attributes: {
      'db.system.name': 'postgresql',
      'db.namespace': 'postgres',
      'db.operation.name': 'INSERT',
      'db.collection.name': 'verdict.branch',
      'server.address': '127.0.0.1',
      'server.port': testDb.server.port,
    },
    instrumentationScope: { name: '@verdict/postgres', version },
  })
  expect(prepare.attributes).not.toHaveProperty('db.collection.name')
})

test('a branch that only read has spans for its check and its end', async () => {
  const branch = await opened(await testDb.start())
  await branch.session.sql.query('select 1')
  await within('prepare', () => branch.prepare(makeNote()))
  expect(recorded.tree).toEqual(['INTERNAL prepare', '  CLIENT SELECT', '  CLIENT ROLLBACK'])
})

test('a rollback is a part of the span that refused', async () => {
  const branch = await testDb.debited(await testDb.start(), 'a2')
  await within('operation', () => branch.rollback())
  expect(recorded.tree).toEqual(['INTERNAL operation', '  CLIENT ROLLBACK'])
})

test('each ending has a span with its command', async () => {
  const resource = await testDb.start()
  for (const ending of ['committed', 'aborted', 'discarded'] as const) {
    const note = await testDb.prepared(resource, 'a3')
    await within(ending, () => resource.finish(note, ending))
  }
  expect(recorded.tree).toEqual([
    'INTERNAL committed',
    '  CLIENT COMMIT PREPARED',
    'INTERNAL aborted',
    '  CLIENT ROLLBACK PREPARED',
    '  CLIENT INSERT verdict.branch',
    'INTERNAL discarded',
    '  CLIENT ROLLBACK PREPARED',
  ])
})

test('a look-up and a tombstone have spans', async () => {
  const resource = await testDb.start()
  const { id, digest } = makeNote()
  await within('burial', () => resource.tombstone(id, digest))
  await within('look', () => resource.look(id))
  expect(recorded.tree).toEqual([
    'INTERNAL burial',
    '  CLIENT INSERT verdict.branch',
    'INTERNAL look',
    '  CLIENT SELECT pg_prepared_xacts',
    '  CLIENT SELECT verdict.branch',
    '  CLIENT SELECT pg_prepared_xacts',
    '  CLIENT SELECT',
  ])
})

test('the span of a server error has its SQLSTATE', async () => {
  const resource = await testDb.start()
  const note = await testDb.prepared(resource, 'a4')
  expect(await resource.finish(note, 'committed')).toBe('done')
  const branch = await testDb.debited(resource, 'a5')
  expect(await within('prepare', () => branch.prepare(note))).toEqual({ kind: 'exists' })
  expect(await within('outcome', () => resource.finish(note, 'committed'))).toBe('absent')
  expect(recorded.tree).toEqual([
    'INTERNAL prepare',
    '  CLIENT INSERT verdict.branch !23505',
    '  CLIENT PREPARE TRANSACTION',
    'INTERNAL outcome',
    '  CLIENT COMMIT PREPARED !42704',
    '  CLIENT SELECT pg_prepared_xacts',
  ])
  expect(recorded.named('INSERT verdict.branch').attributes).toMatchObject({ 'db.response.status_code': '23505' })
})

test('work outside of any span has none, and neither has a statement of an operation', async () => {
  const resource = await testDb.start()
  await resource.inDoubt(0, 10)
  const branch = await within('operation', () => testDb.debited(resource, 'a6'))
  const note = makeNote()
  expect(await branch.prepare(note)).toEqual({ kind: 'prepared' })
  expect(await resource.finish(note, 'committed')).toBe('done')
  expect(recorded.tree).toEqual(['INTERNAL operation'])
})

test("an operation's span stays active after its statements, even after a wait for another one's lock", async () => {
  const resource = await testDb.start()
  const holder = await testDb.debited(resource, 'a7')
  const branches = await Promise.all([resource.open({ lockTimeoutMs: 20_000 }), opened(resource)])
  const operations = branches.map((branch, n) =>
    within(`operation ${n}`, async () => {
      await Promise.all([debit(branch, n === 0 ? 'a7' : 'a8'), branch.session.sql.query('select 1')])
      await expect(branch.session.sql.query('select 1/0')).rejects.toThrow()
      trace.getTracer('user').startSpan(`user ${n}`).end()
    }),
  )
  const blocked = "select 1 from pg_stat_activity where wait_event_type = 'Lock'"
  await until(async () => (await testDb.sql(blocked)).length > 0) // a statement waits
  await within('another', () => holder.rollback())
  await Promise.all(operations)
  for (const n of [0, 1]) {
    expect(recorded.named(`user ${n}`).parentSpanContext?.spanId).toBe(spanId(recorded.named(`operation ${n}`)))
  }
  await Promise.all(branches.map((branch) => branch.rollback()))
})

test("a resource's work belongs to the span of its caller, even after a wait for another one's session", async () => {
  const resource = await testDb.start()
  const notes = await Promise.all(Array.from({ length: 20 }, (_, n) => testDb.prepared(resource, `a${20 + n}`)))
  await Promise.all(notes.map((note, n) => within(`outcome ${n}`, () => resource.finish(note, 'committed'))))
  const parents = recorded.spans
    .filter(({ name }) => name === 'COMMIT PREPARED')
    .map(({ parentSpanContext }) => parentSpanContext?.spanId ?? 'none')
  expect(parents.toSorted()).toEqual(notes.map((_, n) => spanId(recorded.named(`outcome ${n}`))).toSorted())
})

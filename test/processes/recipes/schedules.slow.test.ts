// A schedule has no request, so these tests bring their own faults. A run becomes due through simulated downtime.
import { expect, test } from 'vitest'
import type { Row } from '../../../infra/servers/fixture.ts'
import { advice, block, file } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'
import { awaitCalls, createPool, serveHandlers } from './outbox/programs.ts'

const books = { name: 'books', code: `${file('examples/outbox/books.ts')} console.log('listens')` }

const reports = `${createPool}
const verdict = await startService({ name: 'reports', database: pool, schedules: { expire: '@yearly' }, callers: [], operations: {
  async expire(_, { on, attempt }) {
    await pool.query('insert into expiries default values')
    await on('stock').restock()
    if (attempt === 1) throw new Error('The attempt fails after its call.')
  },
  async count() {
    const { rows } = await pool.query('select runs from counter for update')
    await pool.query('select pg_sleep(4)') // longer than the other run waits for a lock
    await pool.query('update counter set runs = $1', [rows[0].runs + 1])
  },
} })
const handlers = { count: () => verdict.transaction((tx) => tx.after('reports').count()) }
${serveHandlers}`

const stock = `${createPool}
const restock = async () => void (await pool.query('insert into returns default values'))
await startService({ name: 'stock', database: pool, callers: ['reports'], operations: { restock } })
console.log('listens')`

const running = testRecipes(
  {
    databases: {
      books: { schema: 'create table closings (due_at timestamptz)' },
      reports: { schema: 'create table expiries (); create table counter as select 0 as runs' },
      stock: { schema: 'create table returns ()' },
    },
    services: { books, second: books, stock: { code: stock }, reports: { code: reports } },
  },
  [],
)

const instances = () => ['books', 'second'].map((name) => running().service(name))
const ask = (text: string): Promise<Row[]> => running().database('books').query(text)
const closings = () => ask("select to_char(due_at at time zone 'UTC', 'HH24:MI') as time from closings")

async function stopForThreeDays(): Promise<void> {
  await expect.poll(() => ask('select from verdict.schedule')).not.toEqual([])
  await Promise.all(instances().map((instance) => instance.kill()))
  await ask("truncate closings; update verdict.schedule set last = now() - interval '3 days'")
}

async function startInstances(): Promise<void> {
  await Promise.all(instances().map((instance) => instance.start()))
}

test.each(['no fault', 'a lost connection', 'a crash of the database'])(
  'two instances close the books once, with %s during the run',
  async (fault) => {
    await stopForThreeDays()
    const database = running().database('books')
    let hasHappened = false
    using _trap = database.proxy.before(/insert into closings/, async () => {
      await started
      if (fault === 'a crash of the database') await database.restart()
      hasHappened = true
      return fault === 'no fault' ? 'send' : 'cut'
    })
    const started: Promise<void> = startInstances()
    await started
    await expect.poll(() => hasHappened).toBe(true)
    await awaitCalls(running(), 'books')
    expect(await closings()).toEqual([{ time: '03:00' }])
    expect(instances().map(({ isRunning }) => isRunning)).toEqual([true, true])
  },
)

test('a paused schedule does not catch up when its instances restart', async () => {
  await stopForThreeDays()
  await ask(block('docs/guides/schedules.md', "last = 'infinity'"))
  await startInstances()
  await Promise.all(instances().map((instance) => instance.line(/paused/)))
  await awaitCalls(running(), 'books')
  expect(await closings()).toEqual([])
})

test('runs that lock a row do not overlap, even if they outlast the lock timeout', async () => {
  advice('docs/guides/schedules.md', 'first lock an existing row with `select … for update`')
  await Promise.all([running().post('reports', '/count'), running().post('reports', '/count')])
  await awaitCalls(running(), 'reports')
  expect(await running().database('reports').query('select runs from counter')).toEqual([{ runs: 2 }])
})

test('a run that calls another service and is retried commits once in both', async () => {
  advice('docs/guides/schedules.md', 'It can [call other services]')
  const [service, database] = [running().service('reports'), running().database('reports')]
  await expect.poll(() => database.query('select from verdict.schedule')).not.toEqual([])
  await service.kill()
  await database.query("update verdict.schedule set last = now() - interval '1 year'")
  await service.start()
  await service.line(/The attempt fails/)
  await awaitCalls(running(), 'reports')
  expect(await database.query('select from expiries')).toHaveLength(1)
  expect(await running().database('stock').query('select from returns')).toHaveLength(1)
})

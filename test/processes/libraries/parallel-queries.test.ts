// A route's queries through the pool, in a database that has a deferred trigger and makes no settings.
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { startCalledRoute } from './called-route.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const server = running.use(await startPostgres())
const pool = running.adopt(new pg.Pool({ connectionString: server.url }), (each) => each.end())
await pool.query(`
  create table line (n int); create table audit (n int);
  create function audit() returns trigger language plpgsql as 'begin insert into audit values (new.n); return null; end';
  create constraint trigger audit after insert on line initially deferred for each row execute function audit();
  create function add_line(int) returns void language sql as 'insert into line values ($1)'`)
running.use(await startInProcess())
const route = await startCalledRoute(running, { database: pool })

test('parallel reads are all sent before the first result', async () => {
  const reads = [1, 2, 3].map((n) => `select count(*) from line where n = ${n}`)
  const query = vi.spyOn(pg.Client.prototype, 'query')
  onTestFinished(() => query.mockRestore())
  const code = async () => {
    await pool.query('select from line') // searches the catalogue
    const answers = reads.map((text) => pool.query(text))
    await answers[0]
    const sent = query.mock.calls.map(([statement]) => Object(statement).text)
    await Promise.all(answers)
    return sent
  }
  expect(await route.inTransaction(code)).toEqual(expect.arrayContaining(reads))
})

test.for([
  [4, 'insert into line values (4)'],
  [5, 'select add_line(5)'],
  [6, 'with added as (insert into line values (6)) select'],
] as const)(
  'a read waits for the deferred trigger of a parallel write, and keeps its place (%i)',
  async ([n, write]) => {
    const read = `select n from audit where n = ${n}`
    const code = async () => {
      await pool.query('select from line')
      const results = await Promise.all([read, write, read, read, 'delete from audit'].map((text) => pool.query(text)))
      return [0, 2, 3].map((index) => results[index]?.rowCount)
    }
    expect(await route.inTransaction(code)).toEqual([0, 1, 1])
  },
)

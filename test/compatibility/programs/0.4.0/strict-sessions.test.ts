// Correct programs with the option `strict`, whose code asks for more than one isolation level or one session. Each must commit its writes.

import createKnex, { type Knex } from 'knex'
import pg from 'pg'
import createSql from 'postgres'
import { connect, defineParticipant, type Resource, type Verdict } from 'verdict'
import { mysql } from 'verdict/mysql'
import { follow, postgres, postgresJs } from 'verdict/postgres'
import { type InProcess, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Database, type Dialect, dialects, type Server, startServer } from '../0.3.0/servers.ts'

/** One step of a program, which runs as one operation. */
type Step = (knex: Knex) => Promise<unknown>

const tables = [
  'create table product (id int primary key, name text, free int)',
  "insert into product values (1, 'mug', 99)",
  'create table audit (note text)',
  'create table orders (id serial, note text)',
  'create table line (order_id bigint, product_id int, amount int)',
  'create index by_order on line (order_id)',
]

const routines: Record<Dialect, readonly string[]> = {
  PostgreSQL: [
    `create function locked() returns void language plpgsql as
      $$ begin perform pg_advisory_lock(1); perform pg_advisory_unlock(1); end $$`,
    "create function remember() returns void language sql as $$ select set_config('app.seen', 'yes', false) $$",
  ],
  MariaDB: ["create procedure locked() begin do get_lock('report', 0); do release_lock('report'); end"],
}

const audit: Step = (knex) => knex('audit').insert({ note: 'done' })
const look: Step = (knex) => knex('product').where({ id: 1 })
const take: Step = (knex) => knex('product').where({ id: 1 }).decrement('free')

function inTransaction(step: Step, isolationLevel?: Knex.IsolationLevels): Step {
  return (knex) => knex.transaction(step, isolationLevel && { isolationLevel })
}

function together(...steps: Step[]): Step {
  return async (knex) => {
    for (const step of steps) await step(knex)
  }
}

const raw =
  (text: string): Step =>
  (knex) =>
    knex.raw(text)

/** Saves an order, and reads its own lines back with their names, as an ORM does for a relation. */
const save: Step = inTransaction(async (inner) => {
  const [id] = await inner('orders').insert({ note: 'new' })
  await inner('line').insert({ order_id: id, product_id: 1, amount: 2 })
  const lines = inner('line').join('product', 'product.id', 'line.product_id').where({ order_id: id })
  expect(await lines.select('name', 'amount')).toEqual([{ name: 'mug', amount: 2 }])
})

/** Sends statements on one client, and runs a step before it releases that client. */
function withClient(texts: readonly string[], step: Step): Step {
  return async (knex) => {
    const client = await knex.client.acquireConnection()
    for (const text of texts) await knex.raw(text).connection(client)
    await step(knex)
    await knex.client.releaseConnection(client)
  }
}

const programs: Record<Dialect, Record<string, readonly Step[]>> = {
  PostgreSQL: {
    'SERIALIZABLE, then an insert through the pool': [together(inTransaction(take, 'serializable'), audit)],
    'REPEATABLE READ, then a transaction without a level': [
      together(inTransaction(take, 'repeatable read'), inTransaction(audit)),
    ],
    'SERIALIZABLE, then an insert in a second operation': [inTransaction(take, 'serializable'), audit],
    'SERIALIZABLE, then READ COMMITTED': [inTransaction(take, 'serializable'), inTransaction(audit, 'read committed')],
    'an advisory lock at REPEATABLE READ': [
      inTransaction(together(raw('select pg_advisory_xact_lock(1)'), audit), 'repeatable read'),
    ],
    'a function that takes and releases an advisory lock': [raw('select locked()'), audit],
    'a local setting whose name is computed': [
      inTransaction(raw("select set_config('app.' || 'tenant', 'ann', true)")),
      audit,
    ],
    'a write beside a client whose function has made a setting': [
      withClient(['begin', 'select remember()', 'commit'], audit),
    ],
  },
  MariaDB: {
    'reading, then saving an order and joining its lines': [together(look, save, audit)],
    'reading and updating, then saving an order': [together(look, take, save, audit)],
    'saving two orders': [save, save, audit],
    'updating a table and listing it': [audit, look, inTransaction(together(take, (inner) => inner('product')))],
    'READ COMMITTED, then a transaction without a level': [inTransaction(take, 'read committed'), inTransaction(audit)],
    'READ COMMITTED, then REPEATABLE READ': [
      inTransaction(take, 'read committed'),
      inTransaction(audit, 'repeatable read'),
    ],
    'a write, then READ COMMITTED': [take, inTransaction(audit, 'read committed')],
    'a consistent snapshot after a write': [
      audit,
      look,
      withClient(['start transaction with consistent snapshot', 'commit'], look),
    ],
    'a procedure that takes and releases a named lock': [raw('call locked()'), audit],
  },
}

describe.each(dialects)('strict on %s', (dialect) => {
  const running = new AsyncDisposableStack()
  let server: Server
  let database: Database
  let knex: Knex
  let inProcess: InProcess
  let verdict: Verdict<{ shop: ReturnType<typeof defineShop> }>
  /** The steps of the running test. */
  let steps: readonly Step[]

  function defineShop() {
    const options = { strict: true }
    const resource: Resource<object> = dialect === 'MariaDB' ? mysql(knex, options) : postgres(knex, options)
    const run = async (at: number): Promise<void> => void (await steps[at]?.(knex))
    return defineParticipant({ name: 'shop', resource, operations: { run } })
  }

  beforeAll(async () => {
    server = running.use(await startServer(dialect))
    database = await server.create('shop', ...tables, ...routines[dialect])
    knex = createKnex({ client: dialect === 'MariaDB' ? 'mysql2' : 'pg', connection: database.url })
    running.defer(() => knex.destroy())
    inProcess = running.use(await startInProcess({ participants: { shop: defineShop() } }))
    verdict = running.use(await connect<{ shop: ReturnType<typeof defineShop> }>({ owner: 'checkout' }))
  })
  afterAll(() => running.disposeAsync())

  async function takeAudit(): Promise<unknown> {
    await inProcess.idle()
    const rows = await database.query('select note from audit')
    await database.query('delete from audit')
    return rows
  }

  async function commit(...program: readonly Step[]): Promise<unknown> {
    steps = program
    await verdict.transaction(async (tx) => {
      for (const at of program.keys()) await tx.on('shop').run(at)
    })
    return await takeAudit()
  }

  test.each(Object.entries(programs[dialect]))('commits %s', async (_, program) => {
    expect(await commit(...program)).toEqual([{ note: 'done' }])
  })

  if (dialect === 'MariaDB') {
    test.each([
      ['saves an order and joins its lines', together(look, save, audit)],
      ['asks for READ COMMITTED', inTransaction(audit, 'read committed')],
    ])('runs a deferred call that %s', async (_, step) => {
      steps = [step]
      await verdict.transaction((tx) => tx.after('shop').run(0))
      await expect.poll(() => database.query('select state from verdict_call')).toEqual([])
      expect(await takeAudit()).toEqual([{ note: 'done' }])
    })

    test('commits a write after a connection with a variable was destroyed', async () => {
      const destroying: Step = async () => {
        const client = await knex.client.acquireConnection()
        await knex.raw('set @tenant = 1').connection(client)
        client.destroy()
        await knex.client.releaseConnection(client)
      }
      expect(await commit(destroying, audit)).toEqual([{ note: 'done' }])
    })

    test('aborts a transaction that locks a row, and then reads another table from an older view', async () => {
      const guarded = inTransaction(together(take, (inner) => inner('line').sum('amount')))
      await expect(commit(audit, look, guarded)).rejects.toThrow('older than the lock')
      expect(await takeAudit()).toEqual([])
    })
    return
  }

  test('lets a snapshot read from a database that belongs to no participant', async () => {
    await using opened = new AsyncDisposableStack()
    const { url } = await server.create('rates')
    const rates = opened.adopt(new pg.Pool({ connectionString: url }), (each) => each.end())
    const read = async (): Promise<unknown> => (await rates.query('select 2 as rate')).rows
    const { value } = await verdict.snapshot(['shop'], read, { budgetMs: 60_000 })
    expect(value).toEqual([{ rate: 2 }])
  })

  test('commits through follow if only the ordinary client has a setting', async () => {
    await using opened = new AsyncDisposableStack()
    const notes = await server.create('notes', 'create table note (id int)')
    const resource = postgres({ connectionString: notes.url, strict: true, db: postgresJs(createSql) })
    const own = opened.adopt(createSql(notes.url, { connection: { search_path: 'public' } }), (each) => each.end())
    const sql = follow(resource, own)
    const add = async (): Promise<void> => void (await sql`insert into note values (1)`)
    const participant = defineParticipant({ name: 'notes', resource, operations: { add } })
    opened.use(await participant.serve())
    const caller = opened.use(await connect<{ notes: typeof participant }>({ owner: 'writer' }))
    await caller.transaction((tx) => tx.on('notes').add())
    expect(await notes.query('select id from note')).toEqual([{ id: 1 }])
  })
})

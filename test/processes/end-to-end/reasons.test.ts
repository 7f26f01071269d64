import { connect, isTransactionAborted, outside, type TransactionAborted, type Verdict } from '@verdict/client'
import { defineParticipant, operation } from '@verdict/participant'
import { type PostgresSession, postgres, type Sql } from '@verdict/postgres'
import { type InProcess, startInProcess } from '@verdict/testing'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'

// The error for each kind of failed operation names the cause, the participant and whether a retry helps, and contains
// none of the caller's values.

const secret = 'hunter2'

const tables = `
  create role app login;
  create schema verdict authorization app;
  create schema hidden; create table hidden.t (n integer);
  create table closed (n integer);
  create table account (id text primary key, name varchar(5), cents integer not null check (cents >= 0));
  create table line (account text references account, late text references account deferrable initially deferred);
  insert into account values ('ada', 'Ada', 5), ('bob', 'Bob', 5);
  grant select, insert, update on account, line to app;
  create table guarded (n integer); grant insert on guarded to app;
  create function guard() returns trigger language plpgsql
    as $$ begin raise exception 'No sales on Sundays' using hint = 'Wait for Monday.'; end $$;
  create trigger guard before insert on guarded for each row execute function guard()`

let server: PostgresServer
let stranger: pg.Client
let world: InProcess
let verdict: Verdict
const ends: (() => Promise<unknown>)[] = []

beforeAll(async () => {
  server = await startPostgres()
  stranger = new pg.Client({ connectionString: server.url })
  await stranger.connect()
  await stranger.query(tables)
  world = await startInProcess()
  for (const name of ['orders', 'payments']) await serve(name, postgres)
  verdict = await connect({ world: world.world, owner: 'shop' })
})

afterAll(async () => {
  await verdict.close()
  for (const end of ends) await end()
  await world.stop()
  await stranger.end()
  await server.stop()
})

type Work = (sql: Sql, signal: AbortSignal) => Promise<unknown>

const neverFails: Work = () => Promise.resolve()

/** What an operation does, by its input. */
const charges = new Map<string, Work>([
  ['nothing', neverFails],
  ['ada', (sql) => sql.query("update account set cents = cents where id = 'ada'")],
])

function define(name: string, resource: typeof postgres) {
  const charge = operation({
    input: z.string(),
    async run(what, { sql, signal }: PostgresSession & { readonly signal: AbortSignal }) {
      await charges.get(what)?.(sql, signal)
    },
  })
  const connectionString = server.url.replace('postgres@', 'app@')
  return defineParticipant({ name, resource: resource({ connectionString }), operations: { charge } })
}

type Service = ReturnType<typeof define>

async function serve(name: string, resource: typeof postgres): Promise<void> {
  const serving = await define(name, resource).serve({ world: world.world, onEvent: () => undefined })
  ends.unshift(() => serving.stop())
}

async function failureOf(running: Promise<unknown>): Promise<TransactionAborted> {
  const error = await running.then(
    () => undefined,
    (thrown: unknown) => thrown,
  )
  if (!isTransactionAborted(error)) throw new Error(`It was not aborted: ${String(error)}`)
  return error
}

/** Runs what fails at `payments` after `orders` has done its part. */
function fail(work: Work, budgetMs = 10_000): Promise<TransactionAborted> {
  charges.set('failing', work)
  return failureOf(
    verdict.transaction(
      async (tx) => {
        await tx.on<Service>('orders').charge('nothing')
        await tx.on<Service>('payments').charge('failing')
      },
      { budgetMs },
    ),
  )
}

/** Another session locks Bob's account meanwhile. */
async function whileLocked(work: () => Promise<unknown>): Promise<void> {
  await outside(() => stranger.query("begin; update account set cents = 6 where id = 'bob'"))
  try {
    await work()
  } finally {
    await stranger.query('rollback')
  }
}

/** Statements that fail permanently, each with the expected message and an optional value from the caller. */
const statements: [what: string, text: string, expected: string, value?: unknown][] = [
  ['a table that is not there', 'select * from acount where id = $1', 'that this is the right database', secret],
  ['a column that is not there', 'select colour from account', '"colour" does not exist'],
  ['a function that is not there', 'select totals(cents) from account', 'totals(integer) does not exist'],
  ['a key that is taken', "insert into account values ('ada', $1, 1)", 'at account: duplicate key', 'Eve'],
  ['a check that fails', 'update account set cents = cents - 100', 'account_cents_check'],
  ['a value that is missing', 'insert into account (id) values ($1)', 'null value in column "cents"', secret],
  ['a reference to nothing', 'insert into line (account) values ($1)', 'line_account_fkey', secret],
  ['a text that is too long', 'update account set name = $1', 'too long for type character varying(5)', secret],
  ['a number out of range', 'update account set cents = $1', 'out of range for type integer', 99_999_999_999],
  ['a division by zero', 'select cents / 0 from account', '«select cents / … from account»'],
  ['JSON that is none', 'select $1::jsonb', 'invalid input syntax for type json', `{"a": ${secret}`],
  ['a UUID that is none', 'select $1::uuid', 'invalid input syntax for type uuid', secret],
  ['a value that ends its literal', `select 'O'${secret}'`, 'quoted string at or near …, at character 18'],
  ['a value too few', 'select $1::int + $2::int', 'supplies 1 parameters', 1],
  ['a table without permission', 'select * from closed', 'Grant the privilege to the role'],
  ['a schema without permission', 'select * from hidden.t', 'permission denied for schema hidden'],
  ['a trigger that refuses', 'insert into guarded values (1)', 'No sales on Sundays. Wait for Monday.'],
]

const missing = 'select * from nowhere'
const circle: { self?: unknown } = {}
circle.self = circle

/** What takes more than a statement. */
const works: Readonly<Record<string, Work>> = {
  'a statement that takes too long': async (sql) => {
    await sql.query("set local statement_timeout = '50ms'")
    await sql.query('select pg_sleep(5)')
  },
  'a lock that another session holds': (sql) =>
    whileLocked(() => sql.query("update account set cents = 7 where id = 'bob'")),
  'a lock that is not waited for': (sql) => whileLocked(() => sql.query('select * from account for update nowait')),
  'a change since the snapshot': async (sql) => {
    await sql.query('set transaction isolation level repeatable read')
    await sql.query('select * from account')
    await outside(() => stranger.query("update account set cents = 5 where id = 'bob'"))
    await sql.query("update account set cents = 7 where id = 'bob'")
  },
  'a session that is ended': (sql) => sql.query('select pg_terminate_backend(pg_backend_pid())'),
  'a statement after one that failed': async (sql) => {
    await sql.query(missing).catch(() => undefined)
    await sql.query('select 1')
  },
  'one of several at once': (sql) => Promise.any([sql.query(missing), sql.query('select 1')]),
  'an error inside that of a library': (sql) =>
    sql.query(missing).catch((cause: unknown) => Promise.reject(new Error(`Failed query: ${secret}`, { cause }))),
  'an error without a text': () => Promise.reject(new AggregateError([new Error('connect ECONNREFUSED')])),
  'what is no error': () => Promise.reject({ status: 500, body: secret }),
  'a value that cannot be sent': (sql) => sql.query('select $1::jsonb', [circle]),
  'a COMMIT': (sql) => sql.query('commit'),
}

describe('the error names the cause, the participant and whether to retry, for', () => {
  const check = ({ reason, message }: TransactionAborted, code: string, retryable: boolean, expected: string): void => {
    expect(reason).toMatchObject({ code, retryable, participant: 'payments', operation: 'charge' })
    expect(message).toMatch(/^The transaction (was rolled back:|failed at) payments\.charge/)
    expect(message.toLowerCase()).toContain(expected.toLowerCase())
    expect(message).not.toMatch(/hunter2|99999999999|current transaction is aborted/)
  }

  test.each(statements)('%s', async (_, text, expected, value) => {
    const failure = await fail((sql) => sql.query(text, value === undefined ? [] : [value]))
    check(failure, 'resource-refused', false, expected)
  })

  test.each([
    ['a statement that takes too long', 'resource-refused', true, '«select pg_sleep(…)»: canceling statement'],
    ['a lock that another session holds', 'lock-timeout', true, '3000 ms (settings.lockTimeoutMs)'],
    ['a lock that is not waited for', 'lock-timeout', true, 'waiting for a lock'],
    ['a change since the snapshot', 'not-serializable', true, 'other transactions'],
    ['a session that is ended', 'resource-refused', true, 'administrator command'],
    ['a statement after one that failed', 'resource-refused', false, '"nowhere" does not exist'],
    ['one of several at once', 'resource-refused', false, '"nowhere" does not exist'],
    ['an error inside that of a library', 'resource-refused', false, '"nowhere" does not exist'],
    ['an error without a text', 'operation-failed', false, 'connect ECONNREFUSED'],
    ['what is no error', 'operation-failed', false, 'with the fields status'],
    ['a value that cannot be sent', 'operation-failed', false, 'circular structure'],
    ['a COMMIT', 'operation-failed', false, 'COMMIT is not allowed in an operation'],
  ])('%s', async (what, code, retryable, expected) => {
    check(await fail(works[what] ?? neverFails), code, retryable, expected)
  })

  test('a deferred constraint, which fails after all operations have returned', async () => {
    const { reason, message } = await fail((sql) => sql.query('insert into line (late) values ($1)', [secret]))
    expect(reason).toMatchObject({ code: 'resource-refused', retryable: false, participant: 'payments' })
    expect(message).toContain('line_late_fkey')
    expect(message).not.toContain(secret)
  })

  test('an operation that takes longer than the budget', async () => {
    const endless: Work = (_, signal) => new Promise((done) => signal.addEventListener('abort', done))
    const { reason, message } = await fail(endless, 500)
    expect(reason).toMatchObject({ code: 'budget-spent', retryable: true })
    expect(message).toContain(
      'The budget of 500 ms (budgetMs counts milliseconds) was spent before payments.charge answered',
    )
    const calls = ['orders', 'payments'].map((name) =>
      verdict.call<Service>(name).charge(name === 'orders' ? 'nothing' : 'failing'),
    )
    const submitted = await failureOf(verdict.submit(calls, { budgetMs: 500 }))
    expect(submitted.message).toMatch(/budget.*\(budgetMs\).*charge/)
  })
})

test('a transaction that waits for itself fails at once without a retry, also if its services are separate processes', async () => {
  vi.resetModules() // this copy knows as little of the sessions of the other one as another process does
  await serve('billing', (await import('@verdict/postgres')).postgres)
  let runs = 0
  const twice = verdict.transaction(
    async (tx) => {
      runs += 1
      await tx.on<Service>('billing').charge('ada')
      await tx.on<Service>('payments').charge('ada')
    },
    { retry: 'contention' },
  )
  const { reason, message } = await failureOf(twice)
  expect(reason).toMatchObject({ code: 'lock-timeout', retryable: false, participant: 'payments', operation: 'charge' })
  expect(message).toContain('waiting for its own lock')
  expect(runs).toBe(1)
})

import { outside } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { type CrashReport, type CrashTest, crashTest } from '@verdict/testing'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { type PostgresServer, startPostgres } from '../../../../infra/servers/postgres.ts'
import { type CrashKit, crashKits } from '../../../../test/crash-points/crash-kits.ts'

vi.setConfig({ testTimeout: 120_000 }) // some seventy processes of a service each, with their own connections

type Debiting = (cents: number, context: PostgresSession) => Promise<unknown>

interface Options extends Pick<CrashTest<never>, 'accept'> {
  /** The service's own pool, which Verdict joins. */
  readonly joined?: pg.Pool
}

let server: PostgresServer
/** Pool of the test, which a faulty service uses as its own. */
let pool: pg.Pool

beforeAll(async () => {
  server = await startPostgres()
  pool = new pg.Pool({ connectionString: server.url })
  await pool.query('create table account (id text primary key, cents integer not null)')
  await pool.query('create table entry (n serial primary key, cents integer not null)')
})
afterAll(async () => {
  await pool.end()
  await server.stop()
})

function tryBank(kit: CrashKit, debit: Debiting, { joined, ...options }: Options = {}): Promise<CrashReport> {
  return kit({
    define: () =>
      defineParticipant({
        name: 'bank',
        resource: joined ? postgres(joined) : postgres({ connectionString: server.url }),
        operations: {
          debit: { input: z.number(), run: (cents, { sql }) => debit(cents, { sql }) },
        },
      }),
    call: { operation: 'debit', input: 30 },
    reset: () =>
      pool.query(
        "delete from account; delete from entry; alter sequence entry_n_seq restart; insert into account values ('anna', 100)",
      ),
    state: async () => [
      (await pool.query('select * from account order by id')).rows,
      (await pool.query('select cents from entry order by n')).rows,
    ],
    ...options,
  })
}

const update = "update account set cents = cents - $1 where id = 'anna'"
const insert = 'insert into entry (cents) values ($1)'

describe.each(crashKits)('$name', ({ kit }) => {
  test('a service that rolls back to a savepoint passes every crash point', async () => {
    const report = await tryBank(kit, async (cents, { sql }) => {
      await sql.query(update, [cents])
      await sql.query('savepoint before_entry')
      await sql.query(`${insert}, ($1)`, [cents])
      await sql.query('rollback to savepoint before_entry')
      await sql.query(insert, [cents])
    })
    report.assert()
  })

  test('a result from a sequence is reported, and does not fail a test that accepts it', async () => {
    const report = await tryBank(
      kit,
      async (cents, { sql }) => (await sql.query(`${insert} returning n`, [cents])).rows,
      {
        accept: ['memory'],
      },
    )
    report.assert()
    expect(String(report)).toContain('accepted')
  })

  test('a value from a sequence in the data is reported as state that outlives a run', async () => {
    const report = await tryBank(kit, async (cents, { sql }) => {
      await sql.query("insert into account select 'n' || n, $1 from (select nextval('entry_n_seq') as n) as next", [
        cents,
      ])
    })
    expect(report.faults.map(({ kind }) => kind)).toEqual(['memory'])
  })
})

interface Wrong {
  readonly title: string
  readonly message: string
  readonly debit: Debiting
}

const ended =
  "'debit' ends the branch's transaction itself, so some of its writes would remain even if the transaction aborts."
const refused = expect.stringMatching(
  /^The example call of 'debit' was refused, .* to its own database through another connection, so the statement was not run/,
)
const left =
  "After a crash before the vote, the effect of 'debit' was not rolled back, because it writes outside the branch's transaction."

const gallery: readonly Wrong[] = [
  {
    title: 'sends COMMIT',
    message: ended,
    async debit(cents, { sql }) {
      await sql.query(update, [cents])
      await sql.query('commit')
    },
  },
  {
    title: 'sends COMMIT and ignores the error',
    message: ended,
    async debit(cents, { sql }) {
      await sql.query(update, [cents])
      await sql.query('commit').catch(() => undefined)
    },
  },
  {
    title: 'writes in `outside`',
    message: left,
    async debit(cents, { sql }) {
      await sql.query(insert, [cents])
      await outside(() => pool.query(update, [cents]))
    },
  },
  {
    title: 'uses a separate pool',
    message: refused,
    async debit(cents, { sql }) {
      await sql.query(insert, [cents])
      await pool.query(update, [cents])
    },
  },
  {
    title: 'opens a separate connection for each call',
    message: refused,
    async debit(cents, { sql }) {
      await sql.query(insert, [cents])
      const client = new pg.Client(server.url)
      await client.connect()
      await client.query(update, [cents]).finally(() => client.end())
    },
  },
  {
    title: 'reads a row without a lock and then writes it',
    message:
      "When two calls run at the same time, 'debit' loses an update, because it reads the data that it changes without a lock, or on another connection.",
    async debit(cents, { sql }) {
      const [row] = (await sql.query<{ cents: number }>("select cents from account where id = 'anna'")).rows
      await sql.query("update account set cents = $1 where id = 'anna'", [Number(row?.cents) - cents])
    },
  },
  {
    title: 'does not await a statement',
    message:
      "'debit' returns without awaiting a statement (query insert into entry (cents) values ($1)). The statement could fail unnoticed, or miss the commit.",
    async debit(cents, { sql }) {
      void sql.query(insert, [cents])
      await sql.query(update, [cents])
    },
  },
]

describe.each(crashKits)('$name reports a service on PostgreSQL that', ({ kit }) => {
  test.each(gallery)('$title', async ({ debit, message }) => {
    const report = await tryBank(kit, debit)
    expect(report.faults.map(({ sentence }) => sentence)).toEqual([message])
  })
})

describe('crashTest on a joined pool, whose running queries Verdict waits for,', () => {
  const cases: readonly { title: string; kinds: string[]; debit: (joined: pg.Pool) => Promise<unknown> }[] = [
    {
      title: 'passes awaited queries',
      kinds: [],
      debit: async (joined) => {
        await Promise.all([joined.query(update, [30]), joined.query(insert, [30])])
      },
    },
    {
      title: 'reports a last query without await',
      kinds: ['unawaited'],
      debit: async (joined) => {
        await joined.query(update, [30])
        void joined.query(insert, [30])
      },
    },
    {
      title: 'reports an only query without await',
      kinds: ['unawaited'],
      debit: async (joined) => void joined.query(insert, [30]),
    },
    {
      title: 'reports a first query without await',
      kinds: ['unawaited'],
      debit: async (joined) => {
        void joined.query(insert, [30])
        await joined.query(update, [30])
      },
    },
  ]

  test.each(cases)('$title', async ({ debit, kinds }) => {
    const joined = new pg.Pool({ connectionString: server.url })
    onTestFinished(() => joined.end())
    const report = await tryBank(crashTest, () => debit(joined), { joined })
    expect(report.faults.map(({ kind }) => kind)).toEqual(kinds)
  })
})

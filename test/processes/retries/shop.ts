// Runs programs as the service of a shop, on real servers, and checks their outcomes.
import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate } from 'node:timers/promises'
import type { Transaction } from '@verdict/client'
import { startInProcess } from '@verdict/testing'
import { inTransaction, outside, type RunningService, startService } from 'verdict'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { startDatabase, startDatabases } from '../../../infra/servers/fixture.ts'
import type { MysqlPrograms } from '../../../infra/servers/mysql.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { type Database, openDatabase } from '../races/database.ts'
import type { InBranch } from './drivers.ts'
import { type Data, type Library, once, type Program, type Tools } from './program.ts'
import { Stock } from './stock.ts'

const tables = [
  'create table account (id varchar(9) primary key, cents int not null, owner varchar(99) not null)',
  'create table entry (id int)',
  'create table note (id serial, words text)',
  'create table setting (n int)',
]

const firstRows = [
  ...['account', 'entry', 'note', 'setting'].map((table) => `delete from ${table}`),
  "insert into account values ('anna', 100, 'Anna'), ('ben', 50, 'Ben')",
  'insert into setting values (1)',
]

const serviceNames = [
  'pg',
  'postgres-js',
  'mysql2',
  'prisma',
  'drizzle',
  'knex',
  'typeorm',
  'sequelize',
  'mikro-orm',
] as const

type ServiceName = (typeof serviceNames)[number]
type Open<L> = (url: string, inBranch: InBranch) => L | Promise<L>

interface Servers {
  readonly url: string
  /** Its sessions never take part in a transaction. */
  readonly admin: Database
  readonly stock: Stock
}

/** Registers a test for each program, which a service with this library runs. */
export type TestPrograms = <L extends Library>(
  name: ServiceName,
  open: Open<L>,
  programs: readonly Program<NoInfer<L>>[],
) => void

/** Starts the servers for the current suite. The shop's database is PostgreSQL, unless `mysql` is given. */
export function useShop(mysql?: MysqlPrograms): TestPrograms {
  const end = new AsyncDisposableStack()
  let servers: Servers
  beforeAll(async () => {
    servers = await startServers(end, mysql)
  })
  afterAll(() => end.disposeAsync())

  return <L extends Library>(name: ServiceName, open: Open<L>, programs: readonly Program<L>[]) =>
    describe(name, () => {
      let db: L
      let service: RunningService
      let current: Transaction
      const isInLocal = new AsyncLocalStorage<true>()
      const inBranch: InBranch = (work) =>
        inTransaction() && !isInLocal.getStore() ? current.local(service, () => isInLocal.run(true, work)) : work()
      beforeAll(async () => {
        db = await open(servers.url, inBranch)
        service = await startService({ name, database: db.database, calls: { stock: servers.stock.url } })
        return () => service.stop().then(() => db.end())
      })

      test.for(programs.map((program) => [program.title, program] as const))('%s', async ([, program]) => {
        const { beginAttempt, ...conflict } = arrangeConflict(servers, program)
        let attempts = 0
        const transaction = (callback: () => Promise<unknown>): Promise<unknown> =>
          service.transaction(
            async (tx) => {
              current = tx
              await beginAttempt(++attempts)
              await callback()
            },
            { wait: 'applied', retry: 'contention', ...(program.options ?? { isolationLevel: 'serializable' }) },
          )
        const run = (): Promise<unknown> => program.run({ db, transaction, ...conflict })
        await checkOutcome(servers, program, () => db.inRequest?.(run) ?? run())
        if ('commits' in program.outcome) expect(attempts).toBeGreaterThan(1)
      })
    })
}

async function startServers(end: AsyncDisposableStack, mysql: MysqlPrograms | undefined): Promise<Servers> {
  const { stock, shop } = await startDatabases(end, ['stock', 'shop'])
  const { url } = mysql === undefined ? shop : await startDatabase(end, { kind: mysql.kind, isReadCommitted: true })
  const admin = end.use(openDatabase(url))
  await runAll(admin, tables)
  end.use(await startInProcess())
  return { url, admin, stock: await Stock.start(end, stock.url, serviceNames) }
}

async function runAll(database: Database, statements: readonly string[] = []): Promise<void> {
  for (const text of statements) await database.query(text)
}

type Conflict = Omit<Tools<Library>, 'db' | 'transaction'> & {
  readonly beginAttempt: (number: number) => Promise<void>
}

function arrangeConflict({ url, admin, stock }: Servers, program: Omit<Program, 'run'>): Conflict {
  // Serializable reads of MySQL lock their rows, so there the winner always commits between the attempts.
  const readsLock = url.startsWith('mysql')
  const isBlocked = readsLock || program.blocksWinner
  const commitWinner = once(() =>
    outside(async () => {
      await runAll(admin, program.winner)
      if (program.winnerInStock !== undefined) await stock.admin.query(program.winnerInStock)
    }),
  )
  let conflictsLeft = program.conflicts ?? 1
  stock.shouldLose = async () => {
    if (!isBlocked) await commitWinner()
    return conflictsLeft-- > 0
  }
  const callStock = async <Body>(method: string, path: string): Promise<Body> => {
    const response = await fetch(stock.url + path, { method })
    if (!response.ok) throw new Error(await response.text())
    return (await response.json()) as Body
  }
  const reserve = (): Promise<unknown> => callStock('POST', '/reservations')
  return {
    callStock,
    reserve,
    letWinnerCommit: readsLock ? reserve : commitWinner,
    async beginAttempt(number) {
      if (number > 1) await commitWinner()
    },
  }
}

async function readData(admin: Database): Promise<Data> {
  const [anna] = await admin.query("select * from account where id = 'anna'")
  return {
    cents: Number(anna?.['cents']),
    owner: String(anna?.['owner']),
    entries: (await admin.query('select id from entry order by id')).map((row) => Number(row['id'])),
    notes: (await admin.query('select words from note order by id')).map((row) => String(row['words'])),
  }
}

async function checkOutcome(
  { admin, stock }: Servers,
  { outcome, winner = [] }: Omit<Program, 'run'>,
  run: () => Promise<unknown>,
): Promise<void> {
  await runAll(admin, [...firstRows, ...winner])
  const dataOfWinner = await readData(admin)
  await Promise.all([runAll(admin, firstRows), stock.reset()])

  using warnings = collectWarnings('VERDICT_RESPONSE_DIFFERS')
  const [result] = await Promise.allSettled([run()])
  await setImmediate() // a response reports its end in a later turn

  if ('refusedWith' in outcome) {
    expect(await readData(admin)).toEqual(dataOfWinner)
    expect(await stock.countReservations()).toBe(0)
    expect(result).toMatchObject({
      reason: { code: 'transaction-aborted', retryable: true, message: expect.stringMatching(outcome.refusedWith) },
    })
    return
  }
  if (result.status === 'rejected') throw result.reason
  expect(await readData(admin)).toMatchObject(outcome.commits)
  expect(warnings.messages).toEqual([])
}

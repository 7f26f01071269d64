import { PrismaPg } from '@prisma/adapter-pg'
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { beforeAll, beforeEach } from 'vitest'
import { TestDatabase } from '../../../../packages/postgres/test/test-database.ts'
import { type Account, PrismaClient } from '../programs/generated/prisma/client.ts'

interface Query {
  readonly args: object
  readonly query: (args: object) => Promise<unknown>
}

interface Extension {
  readonly query?: { $allOperations(query: Query): Promise<unknown> }
  readonly result?: object
}

/** The part of a generated client's types that these tests use. */
export interface Prisma {
  readonly account: {
    create(query: { data: Account & { entry?: object } }): Promise<Account>
    count(): Promise<number>
    findMany(query: object): Promise<Account[]>
    findUnique(query: { where: { id: string } }): Promise<Account | null> & { entry(): Promise<object | null> }
  }
  $transaction<T>(work: (tx: Prisma) => Promise<T>, options?: { timeout: number }): Promise<T>
  $transaction(queries: readonly Promise<unknown>[]): Promise<unknown[]>
  $queryRaw(text: TemplateStringsArray, ...values: unknown[]): Promise<unknown[]>
  $executeRaw(text: TemplateStringsArray, ...values: unknown[]): Promise<number>
  $extends(extension: Extension): Prisma
  $connect(): Promise<void>
  $disconnect(): Promise<void>
}

/** One version of Prisma, and the copy of `pg` that its adapter uses. */
export interface PrismaKit {
  readonly PrismaClient: new (options: object) => Prisma
  readonly PrismaPg: typeof PrismaPg
  readonly Pool: typeof pg.Pool
}

/** The version in the workspace. */
export const installed: PrismaKit = {
  PrismaClient: PrismaClient as unknown as PrismaKit['PrismaClient'],
  PrismaPg,
  Pool: pg.Pool,
}

/** Prisma's own time limits are raised, because the tests run 64 requests at once. */
export function clientOn(kit: PrismaKit, source: pg.Pool | pg.PoolConfig): Prisma {
  const transactionOptions = { maxWait: 30_000, timeout: 30_000 }
  return new kit.PrismaClient({ adapter: new kit.PrismaPg(source), transactionOptions })
}

export const create = (client: Prisma, id: string): Promise<Account> =>
  client.account.create({ data: { id, cents: 250 } })

export const declined: Error = new Error('declined')

const schema = `
  create table entry (account text primary key references account, at timestamptz not null, size bigint not null, note jsonb, tags text[]);
  alter table account enable row level security;
  create policy own on account using (id not like '%@%' or id like '%@' || current_setting('app.tenant', true));
  create role bank login;
  grant all on database postgres to bank;
  grant all on all tables in schema public to bank`

export interface Bank {
  /** The address for a role that sees an account such as `a@t1` only if `app.tenant` is `t1`. */
  url(): string
  sql(text: string): Promise<unknown>
  /** The committed accounts, separated by commas. */
  readonly ids: () => Promise<string>
}

/** Runs PostgreSQL and Verdict during the tests of a suite. Each test begins with empty tables. */
export function useBank(): Bank {
  let database: TestDatabase
  beforeAll(async () => {
    const end = new AsyncDisposableStack()
    database = end.use(await TestDatabase.make())
    await database.sql(schema)
    end.use(await startInProcess())
    return () => end.disposeAsync()
  })
  beforeEach(async () => void (await database.sql('delete from entry; delete from account')))
  return {
    url: () => database.server.url.replace('postgres@', 'bank@'),
    sql: (text) => database.sql(text),
    ids: async () =>
      (await database.sql<{ id: string }>('select id from account order by id')).map(({ id }) => id).join(),
  }
}

import { PrismaPg } from '@prisma/adapter-pg'
import { postgresJs } from '@verdict/postgres'
import { eq, sql } from 'drizzle-orm'
import { drizzle, type NodePgDatabase } from 'drizzle-orm/node-postgres'
import { bigint, integer, jsonb, pgTable, text, timestamp } from 'drizzle-orm/pg-core'
import { drizzle as drizzleOnPostgresJs } from 'drizzle-orm/postgres-js'
import createKnex, { type Knex } from 'knex'
import { Kysely, PostgresDialect } from 'kysely'
import pg from 'pg'
import createSql, { type Sql } from 'postgres'
import { PrismaClient } from './programs/generated/prisma/client.ts'

/** The same work, as each library has it done. */
export interface Shop {
  add(id: string, cents?: number): Promise<unknown>
  take(id: string): Promise<unknown>
  /** Entries with their accounts, in columns of several types. */
  entries(): Promise<unknown>
  /** Runs in the library's own transaction. */
  inside<T>(work: (shop: Shop) => Promise<T>, isolation?: 'repeatable read'): Promise<T>
}

export const tables = `
  create table entry (account text references account, at timestamptz not null, size bigint not null, note jsonb, tags text[]);
  insert into entry values ('a1', '2026-01-02 03:04:05.678Z', 9007199254740993, '{"a": [1, null]}', '{x,"y z"}'), ('a2', now(), 1, null, null)`

const account = pgTable('account', { id: text().primaryKey(), cents: integer().notNull() })
const entry = pgTable('entry', {
  account: text().references(() => account.id),
  at: timestamp({ withTimezone: true }).notNull(),
  size: bigint({ mode: 'bigint' }).notNull(),
  note: jsonb(),
  tags: text().array(),
})

function drizzled(db: Pick<NodePgDatabase, 'insert' | 'update' | 'select' | 'transaction'>): Shop {
  return {
    add: async (id, cents = 1) => db.insert(account).values({ id, cents }),
    take: async (id) =>
      db
        .update(account)
        .set({ cents: sql`${account.cents} - 1` })
        .where(eq(account.id, id))
        .returning(),
    entries: async () => db.select().from(entry).innerJoin(account, eq(entry.account, account.id)).orderBy(account.id),
    inside: (work, isolation) =>
      db.transaction((tx) => work(drizzled(tx)), isolation && { isolationLevel: isolation, accessMode: 'read write' }),
  }
}

interface Tables {
  account: { id: string; cents: number }
  entry: { account: string; at: Date; size: string; note: unknown; tags: string[] | null }
}

function kyselied(db: Kysely<Tables>): Shop {
  return {
    add: (id, cents = 1) => db.insertInto('account').values({ id, cents }).execute(),
    take: (id) =>
      db
        .updateTable('account')
        .set(({ eb }) => ({ cents: eb('cents', '-', 1) }))
        .where('id', '=', id)
        .returningAll()
        .execute(),
    entries: () =>
      db.selectFrom('entry').innerJoin('account', 'account.id', 'entry.account').selectAll().orderBy('id').execute(),
    inside: (work, isolation) => {
      const transaction = db.transaction()
      return (isolation ? transaction.setIsolationLevel(isolation) : transaction).execute((tx) => work(kyselied(tx)))
    },
  }
}

function knexed(db: Knex): Shop {
  return {
    add: async (id, cents = 1) => db('account').insert({ id, cents }),
    take: async (id) => db('account').where({ id }).decrement('cents', 1).returning('*'),
    entries: async () => db('entry').join('account', 'account.id', 'entry.account').select('*').orderBy('id'),
    inside: (work, isolation) =>
      db.transaction((tx) => work(knexed(tx)), isolation && { isolationLevel: isolation, readOnly: false }),
  }
}

function prismaed(db: PrismaClient): Shop {
  return {
    add: (id, cents = 1) => db.account.create({ data: { id, cents } }),
    take: async (id) => db.account.updateManyAndReturn({ where: { id }, data: { cents: { decrement: 1 } } }),
    entries: () => db.entry.findMany({ include: { owner: true }, orderBy: { account: 'asc' } }),
    inside: (work, isolation) =>
      db.$transaction((tx) => work(prismaed(tx)), isolation && { isolationLevel: 'RepeatableRead' }),
  }
}

function tagged(sql: Sql): Shop {
  return {
    add: async (id, cents = 1) => sql`insert into ${sql('account')} ${sql({ id, cents })}`,
    take: async (id) => sql`update account set cents = cents - 1 where id = ${id} returning *`,
    entries: async () => sql`select * from entry join account on account.id = entry.account order by account.id`,
    inside: async (work, isolation) =>
      (await sql.begin(isolation ? `isolation level ${isolation}` : '', (tx) =>
        work(tagged(tx as unknown as Sql)),
      )) as never,
  }
}

export const shops = {
  drizzle: (pool: pg.Pool): Shop => drizzled(drizzle(pool)),
  kysely: (pool: pg.Pool): Shop => kyselied(new Kysely<Tables>({ dialect: new PostgresDialect({ pool }) })),
  knex: (pool: pg.Pool): Shop => knexed(createKnex({ client: 'pg', version: '18', connectionPool: pool })),
  prisma: (pool: pg.Pool): Shop => prismaed(new PrismaClient({ adapter: new PrismaPg(pool) })),
  'postgres-js': postgresJs(createSql, tagged),
  'drizzle on postgres-js': postgresJs(createSql, (sql) => drizzled(drizzleOnPostgresJs(sql) as never)),
}

/** The same shop on plain connections, as it was before it joined, until `end`. */
export function oldShop(name: string, url: string): { readonly shop: Shop; readonly end: () => Promise<void> } {
  if (name.endsWith('postgres-js')) {
    const sql = createSql(url)
    const shop = name === 'postgres-js' ? tagged(sql) : drizzled(drizzleOnPostgresJs(sql) as never)
    return { shop, end: () => sql.end() }
  }
  const pool = new pg.Pool({ connectionString: url })
  return { shop: shops[name as keyof typeof shops](pool), end: () => pool.end() }
}

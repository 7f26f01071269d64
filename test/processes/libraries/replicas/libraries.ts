import { outside, startService } from 'verdict'
import { expect, onTestFinished, test } from 'vitest'
import { type Servers, staleCents } from './servers.ts'

/** The database object of a library whose reads go to a replica. */
export interface Replicated {
  readonly database: object
  readonly read: () => Promise<readonly { readonly cents: number }[]>
  readonly write: (text: string) => PromiseLike<unknown>
  readonly end: () => Promise<unknown>
}

/** @param load loads a package in the version under test */
type Library = (servers: Servers, load: (name: string) => unknown) => Promise<Replicated>

export const selectCents = 'select cents from account'

const dialectOf = (url: string): 'mysql' | 'postgres' => (url.startsWith('mysql') ? 'mysql' : 'postgres')

export const drizzle: Library = async ({ primary, replica }, load) => {
  // The types for PostgreSQL stand for both dialects.
  const [driver, prefix] = dialectOf(primary) === 'mysql' ? ['mysql2', 'mysql'] : ['node-postgres', 'pg']
  const { drizzle: connect } = load(`drizzle-orm/${driver}`) as typeof import('drizzle-orm/node-postgres')
  const core = load(`drizzle-orm/${prefix}-core`) as typeof import('drizzle-orm/pg-core')
  const { sql } = load('drizzle-orm') as typeof import('drizzle-orm')
  const [writer, first, second] = [connect(primary), connect(replica), connect(replica)]
  const database = core.withReplicas(writer, [first, second])
  return {
    database,
    read: async () => await database.select({ cents: sql<number>`cents` }).from(sql`account`),
    write: (text) => database.execute(text),
    end: () => Promise.all([writer, first, second].map(({ $client }) => $client.end())),
  }
}

export const typeOrm: Library = async ({ primary, replica }, load) => {
  const { DataSource } = load('typeorm') as typeof import('typeorm')
  const replication = { master: { url: primary }, slaves: [{ url: replica }, { url: replica }] }
  const database = await new DataSource({ type: dialectOf(primary), replication }).initialize()
  return {
    database,
    read: () => database.createQueryBuilder().select('cents').from('account', 'a').getRawMany(),
    write: (text) => database.query(text),
    end: () => database.destroy(),
  }
}

export const sequelize: Library = async ({ primary, replica }, load) => {
  const { Sequelize, QueryTypes } = load('sequelize') as typeof import('sequelize')
  const at = (url: string): object => {
    const { hostname, port, username, pathname } = new URL(url)
    return { host: hostname, port: Number(port), username, database: pathname.slice(1) }
  }
  const replication = { write: at(primary), read: [at(replica), at(replica)] }
  const database = new Sequelize({ dialect: dialectOf(primary), replication, logging: false })
  return {
    database,
    read: () => database.query<{ cents: number }>(selectCents, { type: QueryTypes.SELECT }),
    write: (text) => database.query(text),
    end: () => database.close(),
  }
}

export const mikroOrm: Library = async ({ primary, replica }, load) => {
  const { MikroORM, EntitySchema } = load('@mikro-orm/postgresql') as typeof import('@mikro-orm/postgresql')
  const Account = new EntitySchema<{ id: string; cents: number }>({
    name: 'Account',
    properties: { id: { type: 'string', primary: true }, cents: { type: 'number' } },
  })
  const replicas = [{ clientUrl: replica }, { clientUrl: replica }]
  const database = await MikroORM.init({ clientUrl: primary, replicas, entities: [Account] })
  return {
    database,
    read: () => database.em.fork().findAll(Account),
    write: (text) => database.em.getConnection('write').execute(text),
    end: () => database.close(),
  }
}

/** Defines a test of each library's feature for read replicas. */
export function testReplicas(
  libraries: Readonly<Record<string, Library>>,
  servers: () => Servers,
  load: Parameters<Library>[1],
): void {
  test.each(Object.entries(libraries))(
    '%s reads from the branch in a transaction, and from a replica elsewhere',
    async (_, open) => {
      await servers().sql('update account set cents = 100')
      const { database, read, write, end } = await open(servers(), load)
      onTestFinished(async () => void (await end()))
      const balance = async (): Promise<number> => Number((await read())[0]?.cents)
      const take = async (cents: number): Promise<void> => {
        await write(`update account set cents = ${(await balance()) - cents}`)
      }
      expect(await balance()).toBe(staleCents)
      await using service = await startService({
        name: 'bank',
        database,
        callers: [],
        operations: { take },
        signals: [],
      })
      await service.transaction(async () => {
        for (let n = 0; n < 10; n += 1) await take(3)
        expect(await outside(balance)).toBe(staleCents)
      })
      await service.transaction((tx) => tx.on<typeof service>('bank').take(20))
      await expect.poll(() => servers().sql(selectCents)).toEqual([{ cents: 50 }])
      expect(await balance()).toBe(staleCents)
    },
  )
}

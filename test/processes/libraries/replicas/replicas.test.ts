import { createRequire } from 'node:module'
import { readReplicas } from '@prisma/extension-read-replicas'
import createKnex from 'knex'
import { Kysely, PostgresDialect } from 'kysely'
import { createPool, createPoolCluster } from 'mysql2/promise'
import pg from 'pg'
import createSql from 'postgres'
import { outside, startService } from 'verdict'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { mariaDbPrograms } from '../../../../infra/servers/mysql.ts'
import { collectWarnings } from '../../../../infra/test-runner/warnings.ts'
import { warningCounts } from '../../../../packages/protocol/src/warning.ts'
import { clientOn, installed, type Prisma } from '../prisma/bank.ts'
import { drizzle, mikroOrm, type Replicated, selectCents, sequelize, testReplicas, typeOrm } from './libraries.ts'
import { type Servers, useMariaDbReplica, usePostgresStandby } from './servers.ts'

// test/compatibility/dependencies/replicas.test.ts runs older versions of the libraries.

const load = createRequire(import.meta.url)

afterEach(() => void vi.unstubAllEnvs())

function closedAfterTest<Pool extends { end(): Promise<void> }>(pool: Pool): Pool {
  onTestFinished(() => pool.end())
  return pool
}

const poolOn = (connectionString: string): pg.Pool => closedAfterTest(new pg.Pool({ connectionString }))

const prismaOn = (connectionString: string): Prisma => clientOn(installed, { connectionString })

function withReplicas(primary: Prisma, replicas: readonly Prisma[]): Prisma {
  return primary.$extends(readReplicas({ replicas } as never) as never)
}

async function prisma({ primary, replica }: Servers): Promise<Replicated> {
  const database = withReplicas(prismaOn(primary), [prismaOn(replica), prismaOn(replica).$extends({})]).$extends({})
  return {
    database,
    read: async () => await database.account.findMany({}),
    write: (text) => Reflect.get(database, '$executeRawUnsafe').call(database, text),
    end: () => database.$disconnect(),
  }
}

/**
 * Sends a statement in `outside`, which must cause no warning, and then twice in an operation. Returns the warnings.
 */
async function warningsOf(database: object, statement: () => PromiseLike<unknown>): Promise<readonly string[]> {
  using warnings = collectWarnings('VERDICT_OUTSIDE_BRANCH')
  const send = async (): Promise<void> => void (await statement())
  await using service = await startService({ name: 'bank', database, operations: { send }, signals: [] })
  await service.transaction(() => outside(send))
  expect(warnings.messages).toEqual([])
  for (let n = 0; n < 2; n += 1) await service.transaction((tx) => tx.on<typeof service>('bank').send())
  return warnings.messages
}

const occurrences = (): number => warningCounts.get('VERDICT_OUTSIDE_BRANCH') ?? 0
const writerWarning: unknown = expect.stringMatching(/» at replicas\.test\.ts:\d+ .* is not part of the transaction/)
const readerWarning: unknown = expect.stringMatching(/sends «select .* a replica of it.* outside\(/i)

describe('PostgreSQL', () => {
  // A process warns once for each database, so each test of a reader has its own.
  const servers = usePostgresStandby(['pg', 'knex', 'kysely', 'prisma', 'postgres_js', 'callback', 'audit'])
  testReplicas({ prisma, drizzle, typeOrm, sequelize, mikroOrm }, servers, load)

  test('a replica of Prisma that is down prevents neither the start nor a transaction', async () => {
    const down = closedAfterTest(new pg.Pool({ stream: () => expect.unreachable('the replica is down') }))
    const database = withReplicas(clientOn(installed, poolOn(servers().primary)), [clientOn(installed, down)])
    await using service = await startService({ name: 'bank', database, signals: [] })
    expect((await service.transaction(async () => await database.account.count())).value).toBe(1)
  })

  test('a replica of Prisma with another adapter causes a warning at the start', async () => {
    using warnings = collectWarnings('VERDICT_OUTSIDE_BRANCH')
    const replica = prismaOn(servers().replica)
    Reflect.get(replica, '_engineConfig').adapter.adapterName = '@prisma/adapter-neon'
    const database = withReplicas(prismaOn(servers().primary), [replica])
    await using _service = await startService({ name: 'bank', database, signals: [] })
    expect(warnings.messages).toEqual([expect.stringMatching(/read replica .* cannot join.*adapter-neon/)])
  })

  describe('a separate pool', () => {
    const readers: Readonly<Record<string, (url: string) => () => PromiseLike<unknown>>> = {
      pg(url) {
        const pool = poolOn(url)
        return () => pool.query(selectCents)
      },
      knex(connection) {
        const knex = createKnex({ client: 'pg', connection })
        onTestFinished(() => knex.destroy())
        return () => knex('account').select()
      },
      kysely(url) {
        const db = new Kysely<{ account: object }>({ dialect: new PostgresDialect({ pool: poolOn(url) }) })
        return () => db.selectFrom('account').selectAll().execute()
      },
      prisma(url) {
        const client = clientOn(installed, poolOn(url))
        return () => client.account.count()
      },
      postgres_js(url) {
        const sql = closedAfterTest(createSql(url))
        return () => sql.unsafe(selectCents)
      },
    }
    const at = (url: string, name: string): string => url.replace(/postgres$/, name)

    test.each(Object.entries(readers))('of %s causes one warning in production', async (name, open) => {
      vi.stubEnv('NODE_ENV', 'production')
      const { primary, replica } = servers()
      expect(await warningsOf(poolOn(at(primary, name)), open(at(replica, name)))).toEqual([readerWarning])
    })

    test('causes one warning for different reads of a callback', async () => {
      using warnings = collectWarnings('VERDICT_OUTSIDE_BRANCH')
      const [database, reader] = [poolOn(at(servers().primary, 'callback')), poolOn(at(servers().replica, 'callback'))]
      await using service = await startService({ name: 'bank', database, signals: [] })
      await service.transaction(async () => {
        await reader.query(selectCents)
        await reader.query('with a as (table account) table a')
      })
      expect(warnings.messages).toEqual([readerWarning])
    })

    test.each([
      ['development', selectCents, 0],
      ['development', "set timezone = 'UTC'", 0],
      ['production', 'with a as (table account) table a', 0],
      ['production', 'delete from account where true', 1],
      ['development', 'delete from account', 1],
    ])('of another database: in %s, «%s» in an operation causes %i warnings', async (mode, text, count) => {
      vi.stubEnv('NODE_ENV', mode)
      const audit = poolOn(at(servers().primary, 'audit'))
      const before = occurrences()
      const warnings = await warningsOf(poolOn(servers().primary), () => audit.query(text))
      expect(warnings).toEqual(Array(count).fill(writerWarning))
      expect(occurrences() - before).toBe(2 * count)
    })

    test('of postgres.js that writes to another database causes a warning in production', async () => {
      vi.stubEnv('NODE_ENV', 'production')
      const audit = closedAfterTest(createSql(at(servers().primary, 'audit')))
      const warnings = await warningsOf(poolOn(servers().primary), () => audit`delete from account where false`)
      expect(warnings).toEqual([expect.stringContaining('is not part of the transaction')])
    })
  })
})

const programs = mariaDbPrograms()

describe.runIf(programs)('MariaDB', () => {
  if (programs === undefined) return
  const servers = useMariaDbReplica(programs)
  testReplicas({ drizzle, typeOrm, sequelize }, servers, load)

  test('a reader in a PoolCluster causes one warning in production', async () => {
    vi.stubEnv('NODE_ENV', 'production')
    const cluster = closedAfterTest(createPoolCluster())
    cluster.add('replica', { uri: servers().replica })
    const database = closedAfterTest(createPool(servers().primary))
    expect(await warningsOf(database, () => cluster.of('replica').query(selectCents))).toEqual([readerWarning])
  })

  test('a write to another database is logged once in production, and counted each time', async () => {
    vi.stubEnv('NODE_ENV', 'production')
    const database = closedAfterTest(createPool(servers().primary))
    const other = closedAfterTest(createPool(new URL('/mysql', servers().primary).href))
    const before = occurrences()
    expect(await warningsOf(database, () => other.execute('delete from func where false'))).toEqual([writerWarning])
    expect(occurrences() - before).toBe(2)
  })

  test('a PoolCluster is refused as the database', async () => {
    const database = closedAfterTest(createPoolCluster())
    database.add('primary', { uri: servers().primary })
    await expect(startService({ name: 'bank', database, signals: [] })).rejects.toThrow(
      'expected a pool of pg or mysql2',
    )
  })
})

import { createRequire } from 'node:module'
import { readReplicas } from '@prisma/extension-read-replicas'
import { createPoolCluster } from 'mysql2/promise'
import pg from 'pg'
import { outside, startService } from 'verdict'
import { describe, expect, onTestFinished, test } from 'vitest'
import { mariaDbPrograms } from '../../../../infra/servers/mysql.ts'
import { clientOn, installed, type Prisma } from '../prisma/bank.ts'
import { drizzle, mikroOrm, type Replicated, selectCents, sequelize, testReplicas, typeOrm } from './libraries.ts'
import { type Servers, staleCents, useMariaDbReplica, usePostgresStandby } from './servers.ts'

// test/compatibility/dependencies/replicas.test.ts runs older versions of the libraries.

const load = createRequire(import.meta.url)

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

describe('PostgreSQL', () => {
  const servers = usePostgresStandby()
  testReplicas({ prisma, drizzle, typeOrm, sequelize, mikroOrm }, servers, load)

  test('a replica of Prisma that is down prevents neither the start nor a transaction', async () => {
    const down = closedAfterTest(new pg.Pool({ stream: () => expect.unreachable('the replica is down') }))
    const database = withReplicas(clientOn(installed, poolOn(servers().primary)), [clientOn(installed, down)])
    await using service = await startService({ name: 'bank', database, signals: [] })
    expect((await service.transaction(async () => await database.account.count())).value).toBe(1)
  })

  test('a replica of Prisma with another adapter is refused only in transactions', async () => {
    const replica = prismaOn(servers().replica)
    Reflect.get(replica, '_engineConfig').adapter.adapterName = '@prisma/adapter-neon'
    const database = withReplicas(prismaOn(servers().primary), [replica])
    onTestFinished(() => database.$disconnect())
    await using service = await startService({ name: 'bank', database, signals: [] })
    const count = async (client: Prisma = database) => await client.account.count()
    await expect(service.transaction(() => count().catch(() => 0))).rejects.toThrow(/\$primary\(\).*adapter-neon/)
    expect(await service.join(() => count(Reflect.get(database, '$primary').call(database)))).toBe(1)
    expect([await count(), await service.join(() => outside(count))]).toEqual([1, 1])
  })

  test('a separate pool reads from its replica in a transaction', async () => {
    const reader = poolOn(servers().replica)
    await using service = await startService({ name: 'bank', database: poolOn(servers().primary), signals: [] })
    expect((await service.join(() => reader.query(selectCents))).rows).toEqual([{ cents: staleCents }])
  })
})

const programs = mariaDbPrograms()

describe.runIf(programs)('MariaDB', () => {
  if (programs === undefined) return
  const servers = useMariaDbReplica(programs)
  testReplicas({ drizzle, typeOrm, sequelize }, servers, load)

  test('a PoolCluster is refused as the database', async () => {
    const database = closedAfterTest(createPoolCluster())
    database.add('primary', { uri: servers().primary })
    await expect(startService({ name: 'bank', database, signals: [] })).rejects.toThrow(
      'expected a pool of pg or mysql2',
    )
  })
})

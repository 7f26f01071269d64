import type pg from 'pg'
import { type Contract, outside, type RunningService, startService } from 'verdict'
import { beforeAll, describe, expect, test } from 'vitest'
import { type Bank, declined } from './bank.ts'
import { barrier } from './hazards.ts'
import { add, find, type Prisma8, type Prisma8Kit, settingOf } from './prisma-8-client.ts'

type Work = () => Promise<unknown>
type Read = (id: string) => Promise<unknown>

const ignore = (): undefined => undefined
const decline = (): Promise<never> => Promise.reject(declined)
const forever = (): Promise<never> => new Promise(ignore)

/**
 * Defines the tests in which one client of Prisma 8 serves transactions and plain requests at once.
 * @param size how many branches, and how many plain requests, query in the same tick
 */
export function testPrisma8(kit: Prisma8Kit, bank: Bank, way: 'a pool' | 'an address', size: number): void {
  let pool: pg.Pool | undefined
  let db: Prisma8
  let verdict: RunningService<{ bank: Contract<{ run(at: number): void }> }>
  let operations: readonly Work[] = []

  beforeAll(async () => {
    const url = `${bank.url()}?options=${encodeURIComponent('-c DateStyle=German')}`
    pool = way === 'a pool' ? new kit.Pool({ connectionString: url }) : undefined
    db = kit.client(pool ? { pg: pool } : { url })
    await db.connect()
    const run = async (at: number): Promise<void> => void (await operations[at]?.())
    const service = await startService({ name: 'bank', database: db, signals: [], callers: [], operations: { run } })
    verdict = service as unknown as typeof verdict
    return async () => {
      await verdict.stop()
      await db.close()
      await pool?.end()
    }
  })

  const limit = { budgetMs: 30_000 }
  const commit = (work: Work): Promise<unknown> => verdict.transaction(work, limit)
  const abort = async (work: Work): Promise<void> => {
    const error = await commit(() => work().then(decline)).catch((thrown) => thrown)
    expect([error, Object(error).cause]).toContain(declined)
  }

  test('a Serializable db.transaction gets its level, even as the first query', async () => {
    const level = (tx: Prisma8): Promise<unknown> => add(tx, 'a').then(() => settingOf(tx, 'transaction_isolation'))
    expect(await commit(() => db.transaction(level, { isolationLevel: 'Serializable' }))).toMatchObject({
      value: 'serializable',
    })
  })

  test("each branch has Prisma's session settings", async () => {
    for (let branch = 0; branch < 3; branch += 1)
      await commit(async () => expect(await settingOf(db, 'DateStyle')).toMatch(/^ISO/))
  })

  /** Each branch writes a row, and reads it and that of a neighbour in the same tick as the plain requests. */
  async function crowd(read: Read, asOperations = false): Promise<void> {
    const [beforeReads, afterReads] = [barrier(2 * size), barrier(2 * size)]
    const ids = Array.from({ length: size }, (_, at) => `b${String(at).padStart(2, '0')}`)
    const expectVisible = async (asked: readonly string[], wanted: readonly boolean[]): Promise<void> => {
      await beforeReads()
      const reading = Promise.all(asked.map(read))
      await reading.then(afterReads, afterReads)
      const found = await reading
      expect.soft(found.map(Boolean)).toEqual(wanted)
    }
    operations = ids.map(
      (id, at) => () => add(db, id).then(() => expectVisible([id, String(ids.at(at - 1))], [true, false])),
    )
    const commits = (at: number): boolean => asOperations || at % 2 === 0
    const branches = operations.map((work, at) => {
      if (asOperations) return verdict.transaction((tx) => tx.on('bank').run(at), limit)
      return commits(at) ? commit(work) : abort(work)
    })
    await Promise.all([...branches, ...ids.map((id) => expectVisible([id], [false]))])
    await expect.poll(bank.ids).toBe(ids.filter((_, at) => commits(at)).join())
  }

  describe('branches and plain requests in one tick see only their own rows', () => {
    test('with first', () => crowd((id) => find(db, id)))
    test('in operations', () => crowd((id) => find(db, id), true))
    test('with db.transaction', () => crowd((id) => db.transaction((tx) => find(tx, id))))
    test('with a model in a variable, and an iterator', () => {
      const { account } = db.orm.public
      return crowd(async (id) => {
        const rows = []
        for await (const row of account.where({ id }).all()) rows.push(row)
        return rows[0]
      })
    })
    test('with a prepared statement', async () => {
      const columns = { id: 'pg/text@1' }
      const statement = await db.prepare(columns, ({ id }) =>
        db.raw.sql`select id from account where id = ${id}`.returnsRow(columns).build(),
      )
      await crowd(async (id) => (await statement.query(db.runtime(), { id }))[0])
    })
    if (way === 'a pool') {
      test('with a second client on the pool', () => {
        const second = kit.client({ pg: pool })
        return crowd((id) => find(second, id))
      })
    }
  })

  const atomic: Readonly<Record<string, readonly [string, Work]>> = {
    'a group of parallel writes': [
      'a,b,c',
      () => Promise.all([add(db, 'a'), db.transaction((tx) => add(tx, 'b')), add(db, 'c')]),
    ],
    'a write after a unique violation in db.transaction': [
      'b',
      async () => {
        await db.transaction((tx) => add(tx, 'a').then(() => add(tx, 'a'))).catch(ignore)
        await add(db, 'b')
      },
    ],
    'a write after a failed nested transaction': [
      'b',
      () =>
        db.transaction(async (tx) => {
          await tx.transaction((nested) => add(nested, 'a').then(decline)).catch(ignore)
          await add(tx, 'b')
        }),
    ],
    'a callback that reads through the outer client': [
      'a',
      () => db.transaction((tx) => add(tx, 'a').then(() => find(db, 'a'))),
    ],
    "a write after Prisma's timeout": [
      'b',
      async () => {
        const expiring = db.transaction((tx) => add(tx, 'a').then(forever), { timeout: 150 })
        await expect(expiring).rejects.toMatchObject({ code: 'RUNTIME.TRANSACTION_TIMEOUT' })
        await add(db, 'b')
      },
    ],
    ...(way === 'a pool' && {
      'the pool beside the client': [
        'a',
        async () => {
          await pool?.query("insert into account values ('a', 1)")
          expect(await find(db, 'a')).not.toBeNull()
        },
      ],
    }),
  }

  test.each(Object.entries(atomic))('%s commits or aborts with the transaction', async (_, [wanted, work]) => {
    await abort(work)
    expect(await bank.ids()).toBe('')
    await commit(work)
    expect(await bank.ids()).toBe(wanted)
  })

  test("writes that are queued when Prisma's timeout expires never commit", async () => {
    const slow = db.raw.sql`select pg_sleep(0.3)::text as value`.returnsRow({ value: 'pg/text@1' }).build()
    await commit(async () => {
      const queue = (tx: Prisma8): Promise<unknown> =>
        Promise.all([tx.query(slow), add(tx, 'a'), add(tx, 'b'), forever()])
      await db.transaction(queue, { timeout: 150 }).catch(ignore)
      await add(db, 'c')
    })
    expect(await bank.ids()).toBe('c')
  })

  test('queries in outside() commit independently of those of the same tick', async () => {
    const lazy = (): PromiseLike<unknown> => db.orm.public.account.createAll([{ id: 'c', cents: 1 }])
    await abort(() => Promise.all([add(db, 'a'), outside(() => add(db, 'b')), outside(lazy)]))
    expect(await bank.ids()).toBe('b,c')
  })

  test('a query without an await commits with the transaction', async () => {
    let forgotten: Promise<unknown> | undefined
    const work = async (): Promise<void> => {
      await add(db, 'a')
      forgotten = add(db, 'b').catch(ignore)
    }
    await commit(work)
    expect(await bank.ids()).toBe('a,b')
    await forgotten
  })

  test.each([
    ['commit', 'a,b,c'],
    ['abort', ''],
  ])('queries that an operation has left behind wait for the %s', async (outcome, wanted) => {
    const returned = Promise.withResolvers<void>()
    let late: Promise<unknown> | undefined
    operations = [
      async () => {
        await add(db, 'a')
        late = returned.promise.then(() => Promise.allSettled([add(db, 'b'), db.transaction((tx) => add(tx, 'c'))]))
      },
    ]
    let meanwhile: string | undefined
    await verdict
      .transaction(async (tx) => {
        await tx.on('bank').run(0)
        returned.resolve()
        meanwhile = await outside(bank.ids)
        if (outcome === 'abort') throw declined
      })
      .catch(ignore)
    await late
    expect([meanwhile, await bank.ids()]).toEqual(['', wanted])
  })

  test("Prisma's timer does not roll back the next branch after its own has ended", async () => {
    const written = Promise.withResolvers<unknown>()
    let left: Promise<unknown> | undefined
    await abort(async () => {
      left = db.transaction((tx) => add(tx, 'a').then(written.resolve).then(forever), { timeout: 500 }).catch(ignore)
      await Promise.race([written.promise, left])
    })
    await commit(() => add(db, 'c').then(() => left))
    expect(await bank.ids()).toBe('c')
  })

  test('a transaction inside db.transaction is refused', async () => {
    const nested = db.transaction(() => bank.ids().then(() => commit(() => add(db, 'a'))))
    await expect(nested).rejects.toMatchObject({ code: 'nested-transaction' })
  })

  test('the tenant of row-level security ends with its db.transaction', async () => {
    await bank.sql("insert into account values ('a@1', 1), ('b@2', 1)")
    const visibleTo = (tenant: string): Promise<string> =>
      db.transaction(async (tx) => {
        await tx.query(
          db.raw.sql`select set_config('app.tenant', ${tenant}, true) as value`
            .returnsRow({ value: 'pg/text@1' })
            .build(),
        )
        return (await tx.orm.public.account.all()).map(({ id }) => id).join()
      })
    await commit(async () => {
      expect(await Promise.all(['1', '2'].map(visibleTo))).toEqual(['a@1', 'b@2'])
      expect(await db.orm.public.account.all()).toEqual([])
    })
  })

  test('the lock of forUpdate outlasts db.transaction', async () => {
    await add(db, 'a')
    await commit(async () => {
      await db.transaction((tx) => tx.orm.public.account.where({ id: 'a' }).forUpdate().first())
      await expect(outside(() => bank.sql('select from account for update nowait'))).rejects.toThrow(
        'could not obtain lock',
      )
    })
  })
}

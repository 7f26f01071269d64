import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type pg from 'pg'
import { type Contract, outside, type RunningService, startService } from 'verdict'
import { beforeAll, describe, expect, test, vi } from 'vitest'
import { type Bank, clientOn, create, declined, type Prisma, type PrismaKit } from './bank.ts'

type Work = () => Promise<unknown>

/** Returns the account, or null. */
type Read = (id: string) => Promise<unknown>

const entry = { create: { at: new Date(0), size: 1 } }
const euros = { needs: { cents: true }, compute: ({ cents }: { cents: number }): number => cents / 100 }

/** Returns a function that resumes all of its callers in one tick. */
export function barrier(count: number): () => Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  let missing = count
  return () => {
    missing -= 1
    if (missing === 0) resolve()
    return promise
  }
}

const unique =
  (client: Prisma): Read =>
  (id) =>
    client.account.findUnique({ where: { id } })

/**
 * Defines the tests in which one Prisma client serves transactions and plain requests at once.
 * @param size how many branches, and how many plain requests, query in the same tick
 */
export function testHazards(kit: PrismaKit, bank: Bank, way: 'a pool' | 'an address', size: number): void {
  let pool: pg.Pool | undefined
  let prisma: Prisma
  let verdict: RunningService<{ bank: Contract<{ run(at: number): void }> }>
  let operations: readonly Work[] = []

  beforeAll(async () => {
    const address = { connectionString: bank.url() }
    pool = way === 'a pool' ? new kit.Pool(address) : undefined
    prisma = clientOn(kit, pool ?? address).$extends({ result: { account: { euros } } })
    await prisma.$connect()
    const run = async (at: number): Promise<void> => void (await operations[at]?.())
    const service = await startService({
      name: 'bank',
      database: prisma,
      signals: [],
      callers: [],
      operations: { run },
    })
    verdict = service as unknown as typeof verdict
    return async () => {
      await verdict.stop()
      await prisma.$disconnect()
      await pool?.end()
    }
  })

  const limit = { budgetMs: 30_000 }
  const commit = (work: Work): Promise<unknown> => verdict.transaction(work, limit)
  const abort = async (work: Work): Promise<void> => {
    const error = await commit(() => work().then(() => Promise.reject(declined))).catch((thrown) => thrown)
    expect([error, Object(error).cause]).toContain(declined)
  }

  /** Each branch writes a row, and reads it and that of a neighbour in the same tick as the plain requests. */
  async function crowd(read: Read, asOperations = false): Promise<void> {
    await prisma.account.create({ data: { id: 'all', cents: 1, entry } })
    const [beforeReads, afterReads] = [barrier(2 * size), barrier(2 * size)]
    const ids = Array.from({ length: size }, (_, at) => `b${String(at).padStart(2, '0')}`)
    const expectVisible = async (wanted: Readonly<Record<string, boolean>>): Promise<void> => {
      await beforeReads()
      const reads = Object.keys(wanted).map(async (id) => [id, (await read(id)) !== null] as const)
      const found = await Promise.all(reads)
      await afterReads()
      expect.soft(Object.fromEntries(found)).toEqual(wanted)
    }
    operations = ids.map((id, at) => async () => {
      await prisma.account.create({ data: { id, cents: 1, entry } })
      await expectVisible({ [id]: true, [String(ids.at(at - 1))]: false, all: true })
    })
    const commits = (at: number): boolean => asOperations || at % 2 === 0
    const branches = operations.map((work, at) => {
      if (asOperations) return verdict.transaction((tx) => tx.on('bank').run(at), limit)
      return commits(at) ? commit(work) : abort(work)
    })
    await Promise.all([...branches, ...ids.map((id) => expectVisible({ [id]: false, all: true }))])
    await expect.poll(bank.ids).toBe(['all', ...ids.filter((_, at) => commits(at))].join())
  }

  describe('branches and plain requests in one tick see only their own rows', () => {
    const reads: Readonly<Record<string, () => Read>> = {
      findUnique: () => unique(prisma),
      'the fluent API': () => (id) => prisma.account.findUnique({ where: { id } }).entry(),
      'an array in $transaction': () => async (id) =>
        (await prisma.$transaction([prisma.account.count(), unique(prisma)(id)]))[1],
      'a callback in $transaction': () => (id) =>
        prisma.$transaction(async (tx) => (await Promise.all([unique(tx)(id), unique(tx)('all')]))[0]),
      $queryRaw: () => async (id) => (await prisma.$queryRaw`select id from account where id = ${id}`)[0] ?? null,
      'an extension that waits for a shared promise': () => {
        let shared: Promise<void> | undefined
        const wait = (): Promise<void> => (shared ??= nextTurn())
        return unique(
          prisma.$extends({ query: { $allOperations: ({ args, query }) => wait().then(() => query(args)) } }),
        )
      },
      'a model in a variable': () => {
        const { account } = prisma
        return (id) => account.findUnique({ where: { id } })
      },
      ...(way === 'a pool' && { 'a second client on the pool': () => unique(clientOn(kit, pool as pg.Pool)) }),
    }
    test.each(Object.entries(reads))('with %s', (_, read) => crowd(read()))
    test('with findUnique in operations', () => crowd(unique(prisma), true))
  })

  const ignore = (): undefined => undefined
  const atomic: Readonly<Record<string, readonly [string, Work]>> = {
    'nested writes in parallel': [
      'a,b',
      () => Promise.all(['a', 'b'].map((id) => prisma.account.create({ data: { id, cents: 1, entry } }))),
    ],
    $executeRaw: ['a', () => prisma.$executeRaw`insert into account values ('a', 1)`],
    'a write after a failed array': [
      'b',
      async () => {
        await prisma.$transaction([create(prisma, 'a'), create(prisma, 'a')]).catch(ignore)
        await create(prisma, 'b')
      },
    ],
    'a write after a failed callback': [
      'b',
      async () => {
        await prisma.$transaction((tx) => create(tx, 'a').then(() => Promise.reject(declined))).catch(ignore)
        await create(prisma, 'b')
      },
    ],
    'a callback that reads through the outer client': [
      'a',
      () => prisma.$transaction((tx) => create(tx, 'a').then(() => unique(prisma)('a'))),
    ],
    "a write after Prisma's timer has rolled back": [
      'b',
      async () => {
        const outliveTimer = async (tx: Prisma): Promise<void> => {
          await create(tx, 'a')
          await vi.waitFor(() => expect(tx.account.count()).rejects.toMatchObject({ code: 'P2028' }))
        }
        await prisma.$transaction(outliveTimer, { timeout: 150 }).catch(ignore)
        await create(prisma, 'b')
      },
    ],
    'a write with an extension of results': [
      'a',
      async () => expect(await create(prisma, 'a')).toMatchObject({ euros: 2.5 }),
    ],
    ...(way === 'a pool' && {
      'the pool beside the client': [
        'a',
        async () => {
          await pool?.query("insert into account values ('a', 1)")
          expect(await prisma.account.count()).toBe(1)
        },
      ],
    }),
  }

  async function expectAtomic(wanted: string, work: Work): Promise<void> {
    await abort(work)
    expect(await bank.ids()).toBe('')
    await commit(work)
    expect(await bank.ids()).toBe(wanted)
  }

  test.each(Object.entries(atomic))('%s commits or aborts with the transaction', (_, [wanted, work]) =>
    expectAtomic(wanted, work),
  )

  test('a query runs in the transaction in which it is awaited, wherever it was created', async () => {
    const early = create(prisma, 'a')
    let late: Promise<unknown> | undefined
    await abort(async () => {
      late = create(prisma, 'b')
      await early
    })
    await late
    expect(await bank.ids()).toBe('b')
  })

  test('queries in outside() commit independently of those of the same tick', async () => {
    await abort(() =>
      Promise.all([
        create(prisma, 'a'),
        outside(() => create(prisma, 'b')),
        outside(() => prisma.$transaction([create(prisma, 'c'), create(prisma, 'd')])),
      ]),
    )
    expect(await bank.ids()).toBe('b,c,d')
  })

  test('a read beside a callback of $transaction waits, and does not hold up a read inside it', async () => {
    const together = barrier(2)
    const order: string[] = []
    const read = async (name: string): Promise<void> => {
      await nextTurn()
      await together()
      await unique(prisma)('a')
      order.push(name)
    }
    await commit(async () => {
      const written = Promise.withResolvers<void>()
      const inner = prisma.$transaction(async (tx) => {
        await create(tx, 'a')
        written.resolve()
        await nextTurn()
        await read('inside')
      })
      await Promise.all([inner, written.promise.then(() => read('beside'))])
    })
    expect(order).toEqual(['inside', 'beside'])
  })

  test('a query without an await commits with the transaction', async () => {
    let forgotten: Promise<unknown> | undefined
    const work = async (): Promise<void> => {
      await create(prisma, 'a')
      forgotten = create(prisma, 'b').catch(ignore)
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
    const writeLate = (): Promise<unknown> =>
      Promise.allSettled([create(prisma, 'b'), prisma.$transaction((tx) => create(tx, 'c'))])
    operations = [
      async () => {
        await create(prisma, 'a')
        late = returned.promise.then(writeLate)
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
    const [written, mayContinue] = [Promise.withResolvers<Prisma>(), Promise.withResolvers<void>()]
    let left: Promise<unknown> | undefined
    const stayOpen = async (tx: Prisma): Promise<void> => {
      await create(tx, 'a')
      written.resolve(tx)
      await mayContinue.promise
    }
    await abort(async () => {
      left = prisma.$transaction(stayOpen, { timeout: 700 }).catch(ignore)
      await written.promise
    })
    const expired = await written.promise
    await commit(async () => {
      await create(prisma, 'c')
      const expectExpired = (): Promise<void> =>
        expect(expired.account.count()).rejects.toMatchObject({ code: 'P2028' })
      await outside(() => vi.waitFor(expectExpired))
    })
    mayContinue.resolve()
    await left
    expect(await bank.ids()).toBe('c')
  })

  test('a transaction inside prisma.$transaction is refused', async () => {
    const nested = prisma.$transaction(() => commit(() => create(prisma, 'a')))
    await expect(nested).rejects.toMatchObject({ code: 'nested-transaction' })
  })

  test('row-level security by an extension keeps tenants apart', async () => {
    const tenants = new AsyncLocalStorage<string>()
    const setTenant = (): Promise<number> =>
      prisma.$executeRaw`select set_config('app.tenant', ${tenants.getStore()}, true)`
    const secured = prisma.$extends({
      query: { $allOperations: async ({ args, query }) => (await prisma.$transaction([setTenant(), query(args)]))[1] },
    })
    await bank.sql(`insert into account select 'old@' || n, 1 from generate_series(1, ${size}) n`)
    const [beforeReads, afterReads] = [barrier(2 * size), barrier(2 * size)]
    const expectVisible = async (...wanted: string[]): Promise<void> => {
      await beforeReads()
      const found = await secured.account.findMany({ orderBy: { id: 'asc' } })
      await afterReads()
      expect(found.map(({ id }) => id)).toEqual(wanted)
    }
    const serve = (tenant: string): Promise<unknown> =>
      Promise.all([
        expectVisible(`old@${tenant}`),
        commit(async () => {
          await create(secured, `new@${tenant}`)
          await expectVisible(`new@${tenant}`, `old@${tenant}`)
          expect(await prisma.account.count()).toBe(0)
        }),
      ])
    const names = Array.from({ length: size }, (_, at) => String(at + 1))
    await Promise.all(names.map((tenant) => tenants.run(tenant, serve, tenant)))
  })

  test('join commits or aborts the work', async () => {
    await verdict.join(() => create(prisma, 'a'))
    await expect(verdict.join(() => create(prisma, 'b').then(() => Promise.reject(declined)))).rejects.toThrow()
    expect(await bank.ids()).toBe('a')
  })

  test('the client still joins after $disconnect', async () => {
    await prisma.$disconnect()
    await expectAtomic('a', () => create(prisma, 'a'))
  })
}

import { setImmediate as turn } from 'node:timers/promises'
import {
  connect,
  isInDoubt,
  isTransactionAborted,
  outside,
  type Transaction,
  type TransactionAborted,
} from '@verdict/client'
import { runInDatabaseTransaction, transactionScope } from '@verdict/context'
import { currentSession, defineParticipant, refuse } from '@verdict/participant'
import { ambientSession, ambientSessionNow } from '@verdict/participant/internal'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { startInProcess } from '../src/in-process.ts'
import { memoryResource, type SimulatedSession } from '../src/index.ts'
import { AmbientStore } from './ambient-store.ts'
import { skippingClock } from './skipping-clock.ts'

const orders = new AmbientStore()
const shop = defineParticipant({
  name: 'shop',
  resource: orders.resource,
  operations: {
    begin(isRefused: boolean) {
      left = turn().then(() => run(() => orders.add('left')))
      if (isRefused) throw refuse('closed', 'The shop is closed.')
    },
  },
})
const coins = new AmbientStore(1)
const kiosk = defineParticipant({
  name: 'kiosk',
  resource: coins.resource,
  operations: {
    add: (key: string, { table }) => table.add(key, 1),
    refuse(): number {
      left = turn().then(() => coins.add('late'))
      left.catch(() => undefined)
      throw refuse('closed', 'The kiosk is closed.')
    },
    async elsewhere() {
      await failureOf(orders.add('orders'))
    },
    later(_: undefined, { table }) {
      left = turn().then(() => coins.add('late'))
      left.catch(() => undefined)
      return table.add('coins', 1)
    },
  },
})
let left: Promise<unknown> = Promise.resolve()
const items = memoryResource({ tea: 5 })
const stock = defineParticipant({
  name: 'stock',
  resource: items,
  operations: {
    async reserve(pieces: number, { table }) {
      const rest = Number(await table.getForUpdate('tea')) - pieces
      if (rest < 0) throw refuse('sold-out', 'No tea is left.')
      await table.put('tea', rest)
      return rest
    },
    busy(): number {
      throw refuse('lock-timeout', 'It was locked.', { retryable: true })
    },
  },
})

let verdict: Awaited<ReturnType<typeof start>>
const start = () => startInProcess({ participants: { shop, kiosk, stock } })
beforeAll(async () => {
  verdict = await start()
})
afterAll(() => verdict.stop())

const books = () => [orders.value('orders'), coins.value('coins'), Number(items.value('tea'))]
let before: number[]
/** The changes since the test began. */
const changes = () => books().map((now, nth) => now - Number(before[nth]))
beforeEach(() => {
  before = books()
  orders.alone.length = 0
  coins.alone.length = 0
})

const failureOf = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => undefined,
    (error: unknown) => error,
  )

/** Nothing took effect, in the transaction or beside it. */
async function abortedBy(work: Promise<unknown>): Promise<TransactionAborted> {
  const error = await failureOf(work)
  if (!isTransactionAborted(error)) throw new Error('expected an abort', { cause: error })
  expect([...changes(), ...orders.alone, ...coins.alone]).toEqual([0, 0, 0])
  return error
}

type Tx = Transaction<{ shop: typeof shop; kiosk: typeof kiosk; stock: typeof stock }>
const run = <T>(work: (tx: Tx) => Promise<T> | T) => verdict.client.transaction(work)

test('the writes of a transaction callback commit together with its calls', async () => {
  const { receipt } = await run(async (tx) => {
    await orders.add('orders')
    await tx.on('stock').reserve(1)
  })
  expect(receipt.participants.toSorted()).toEqual(['shop', 'stock'])
  expect(changes()).toEqual([1, 0, -1])
})

test('a library can find out the outcome of the own branch', async () => {
  const outcomes: (() => unknown)[] = []
  const work = async (): Promise<void> => {
    const scope = transactionScope.getStore()
    outcomes.push(() => scope?.outcome)
    await orders.add('orders')
    expect(scope?.outcome).toBeUndefined()
  }
  await abortedBy(run(() => work().then(() => Promise.reject(new Error('no')))))
  orders.on.ending = () => Promise.reject(new Error('refused by the database'))
  await abortedBy(run(work))
  delete orders.on.ending
  await run(work)
  const giving = new AbortController()
  orders.on.ending = () => giving.abort()
  await expect(verdict.client.transaction(work, { signal: giving.signal })).rejects.toSatisfy(isInDoubt)
  delete orders.on.ending
  expect(outcomes.map((outcome) => outcome())).toEqual(['aborted', 'aborted', 'committed', 'in-doubt'])
})

test('an own branch that has only read ends without a message, before the writing branch commits', async () => {
  const { receipt } = await run(async (tx) => {
    await orders.add('orders', 0)
    await tx.on('stock').reserve(1)
  })
  expect(receipt.path).toBe('logged') // both have written
  const read = await run(async (tx) => {
    await orders.get('orders')
    await tx.on('stock').reserve(1)
  })
  expect(read.receipt).toMatchObject({ path: 'lone', readOnly: ['shop'], cost: { hops: 2, flushes: 1, logEntries: 0 } })
  expect(changes()).toEqual([0, 0, -2])
})

test('a transaction callback commits its writes to two databases of the process', async () => {
  await run(() => Promise.all([orders.add('orders'), coins.add('coins')]))
  expect(changes()).toEqual([1, 1, 0])
})

test('the own branch is refused inside a transaction of a library, whose writes would commit or roll back independently', async () => {
  const begin = () => run(() => orders.add('orders'))
  const inside = runInDatabaseTransaction('orm.transaction', begin)
  await expect(inside).rejects.toMatchObject({ code: 'nested-transaction' })
  expect(changes()).toEqual([0, 0, 0])
  await runInDatabaseTransaction('orm.transaction', () => outside(begin))
  expect(changes()).toEqual([1, 0, 0])
})

describe('the own branch is rolled back', () => {
  test('if another service refuses', async () => {
    const work = async (tx: Tx) => {
      await orders.add('orders')
      await tx.on('stock').reserve(9)
    }
    expect((await abortedBy(run(work))).reason.code).toBe('sold-out')
  })

  test('if the transaction callback throws', async () => {
    const wrong = new TypeError('no')
    const work = async () => {
      await orders.add('orders')
      throw wrong
    }
    expect((await abortedBy(run(work))).cause).toBe(wrong)
  })

  test('if the caller cancels, and its locks are released', async () => {
    const giving = new AbortController()
    const work = async () => {
      await orders.add('orders')
      giving.abort()
      await new Promise(() => undefined)
    }
    await abortedBy(verdict.client.transaction(work, { signal: giving.signal }))
    await run(() => orders.add('orders'))
    expect(changes()).toEqual([1, 0, 0])
  })

  test('if the budget is spent, and later queries of the callback are refused', async () => {
    const { promise: result, resolve } = Promise.withResolvers<unknown>()
    const late = Promise.withResolvers<void>()
    const [clock, budgetMs] = [skippingClock(), 60_000]
    await using client = await connect({ world: { ...verdict.world, clock }, owner: 'test' })
    const work = async () => {
      await orders.add('orders')
      clock.skip(budgetMs)
      await late.promise
      resolve(await failureOf(orders.add('orders')))
    }
    const { reason } = await abortedBy(client.transaction(work, { budgetMs }))
    expect(reason.message).toMatch(/was spent before the transaction callback had returned/)
    late.resolve()
    expect(await result).toMatchObject({ code: 'transaction-aborted' })
    expect(orders.alone).toEqual([])
  })

  test('if its vote fails', async () => {
    orders.on.ending = () => Promise.reject(new Error('the disk is full'))
    const work = async (tx: Tx) => {
      await orders.add('orders')
      await tx.on('stock').reserve(1)
    }
    const { reason } = await abortedBy(run(work).finally(() => delete orders.on.ending))
    expect(reason.message).toMatch(/the disk is full/)
  })

  test('if the branch cannot be opened, although the callback continues', async () => {
    orders.on.opening = () => Promise.reject(new Error('too many connections'))
    const work = async (tx: Tx) => {
      await failureOf(orders.add('orders'))
      await failureOf(tx.on('stock').reserve(1))
    }
    await abortedBy(run(work).finally(() => delete orders.on.opening))
  })
})

test('a lock timeout in the transaction callback is reported as in an operation, and retried', async () => {
  const held = Promise.withResolvers<void>()
  const other = run(async () => {
    await orders.add('orders')
    attempts.resolve()
    await held.promise
  })
  const attempts = Promise.withResolvers<void>()
  await attempts.promise
  let made = 0
  const work = async () => {
    made += 1
    if (made === 2) held.resolve()
    await orders.add('orders')
  }
  await verdict.client.transaction(work, { retry: 'contention' })
  await other
  expect([made, ...changes()]).toEqual([2, 2, 0, 0])
})

describe('a transaction uses a single branch in a database with capacity for one', () => {
  const add = () => coins.add('coins')
  const inLocal = (tx: Tx) => tx.local(kiosk, ({ table }) => table.add('coins', 1))
  test.each<[string, (tx: Tx) => Promise<number[]>]>([
    ['with a call of the own service before', async (tx) => [await tx.on('kiosk').add('coins'), await add()]],
    ['with a call of the own service after', async (tx) => [await add(), await tx.on('kiosk').add('coins')]],
    ['with tx.local before', async (tx) => [await inLocal(tx), await add()]],
    ['with tx.local after', async (tx) => [await add(), await inLocal(tx)]],
    ['in tx.local', (tx) => tx.local(kiosk, async () => [await add(), await add()])],
    ['side by side', async (tx) => (await Promise.all([add(), tx.on('kiosk').add('coins')])).toSorted((a, b) => a - b)],
  ])('%s', async (_, work) => {
    const { value, receipt } = await run(work)
    const [, had = 0] = before
    expect(value).toEqual([had + 1, had + 2])
    expect(receipt.participants).toEqual(['kiosk'])
    expect(changes()).toEqual([0, 2, 0])
  })

  test('and calls run in the order in which they were made', async () => {
    const order: string[] = []
    const slow = (name: string) => async () => {
      await turn()
      order.push(name)
    }
    await run((tx) => Promise.all([tx.local(kiosk, slow('first')), tx.on('kiosk').add('coins').then(slow('second'))]))
    expect(order).toEqual(['first', 'second'])
  })

  test('and a transaction that waits for the branch gets it', async () => {
    await Promise.all(Array.from({ length: 5 }, () => run((tx) => Promise.all([add(), tx.on('stock').reserve(0)]))))
    expect(changes()).toEqual([0, 5, 0])
  })
})

test('a refusal by the own service aborts the whole transaction, although the callback continues', async () => {
  const result: unknown[] = []
  const work = async (tx: Tx) => {
    await coins.add('coins')
    result.push(await failureOf(tx.on('kiosk').refuse()), await failureOf(coins.add('coins')), await failureOf(left))
  }
  expect((await abortedBy(run(work))).reason).toMatchObject({
    code: 'closed',
    participant: 'kiosk',
    operation: 'refuse',
  })
  const [refused, next, late] = ['transaction-aborted', expect.any(String), 'unawaited-work']
  expect(result).toMatchObject([{ code: refused }, { code: next }, { code: late }])
})

describe('work that the transaction callback leaves running', () => {
  test('aborts the transaction if a statement fails after the return', async () => {
    const held = Promise.withResolvers<void>()
    const locked = Promise.withResolvers<void>()
    const other = run(async () => {
      await orders.add('locked', 0)
      locked.resolve()
      await held.promise
    })
    await locked.promise
    const work = async () => {
      await orders.add('orders')
      void failureOf(orders.add('locked'))
    }
    const { reason } = await abortedBy(run(work))
    expect(reason).toMatchObject({ code: 'lock-timeout', retryable: true })
    held.resolve()
    await other
  })

  test('is not left out of a commit, even if a library requests its connection only after several promises', async () => {
    const work = async (tx: Tx) => {
      await tx.on('stock').reserve(1)
      void (async () => {
        for (let promises = 0; promises < 50; promises += 1) await Promise.resolve()
        await orders.add('orders')
      })().catch(() => undefined)
    }
    const error = await failureOf(run(work))
    expect(changes()).toEqual(error === undefined ? [1, 0, -1] : [0, 0, 0])
  })

  test('is not written while the commit is in progress, but after it', async () => {
    let meanwhile: unknown
    orders.on.ending = async () => {
      go.resolve()
      await turn()
      meanwhile = [...orders.alone]
    }
    const go = Promise.withResolvers<void>()
    let late: Promise<unknown> = Promise.resolve()
    await run(async () => {
      late = go.promise.then(() => failureOf(orders.add('orders')))
      await orders.add('orders')
    }).finally(() => delete orders.on.ending)
    expect([meanwhile, await late]).toEqual([[], undefined])
    expect([...changes(), ...orders.alone.splice(0)]).toEqual([1, 0, 0, 'orders'])
  })

  test('is refused after an abort, and continues after a commit', async () => {
    const go = Promise.withResolvers<void>()
    let late: Promise<unknown> = Promise.resolve()
    const work = async (tx: Tx) => {
      late = go.promise.then(() => failureOf(orders.add('late')))
      await tx.on('stock').reserve(9)
    }
    await abortedBy(run(work))
    go.resolve()
    expect(await late).toMatchObject({ code: 'transaction-aborted' })
    expect(orders.alone).toEqual([])
    await run(async (tx) => {
      await tx.on('stock').reserve(0)
      late = turn(undefined)
        .then(() => turn())
        .then(() => done)
        .then(() => orders.add('late'))
    }).then(ended.resolve)
    await late
    expect(orders.alone).toEqual(['late'])
  })
  const ended = Promise.withResolvers<unknown>()
  const done = ended.promise

  test('in a failed attempt does not join the next attempt', async () => {
    const go = Promise.withResolvers<void>()
    let late: Promise<unknown> | undefined
    const work = async (tx: Tx) => {
      await orders.add('orders')
      if (late === undefined) {
        late = go.promise.then(() => failureOf(orders.add('orders')))
        await tx.on('stock').busy()
      }
      go.resolve()
      expect(await late).toMatchObject({ code: 'transaction-aborted' })
    }
    await verdict.client.transaction(work, { retry: 'contention' })
    expect([...changes(), ...orders.alone]).toEqual([1, 0, 0])
  })
})

describe('code that uses the database gets', () => {
  test('the branch, in an operation and in tx.local', async () => {
    const { value } = await run((tx) =>
      tx.local(kiosk, async () => ambientSessionNow(coins.resource) === currentSession(coins.resource)),
    )
    expect(value).toBe(true)
  })

  test('the branch of an operation that has just returned', async () => {
    const before = coins.value('late')
    const work = async (tx: Tx) => {
      await tx.on('kiosk').later()
      expect(await left).toBe(before + 1)
      tx.abort()
    }
    expect((await abortedBy(run(work))).reason.message).toMatch(/requested the abort/)
    expect([coins.value('late'), coins.alone]).toEqual([before, []])
  })

  test('an error that names tx.local if it cannot wait for a branch', async () => {
    const sessionNow = async () => ambientSessionNow(coins.resource)
    const { reason } = await abortedBy(run(() => failureOf(sessionNow())))
    expect(reason.message).toMatch(/Wrap the code in tx\.local\(kiosk, /)
  })

  test('an error if a transaction would begin inside another one', async () => {
    const { reason } = await abortedBy(
      run(async () => {
        await orders.add('orders')
        await run(() => orders.add('orders'))
      }),
    )
    expect(reason.message).toMatch(/would stay committed if the outer transaction aborts.*outside\(/)
  })

  test('an error if this process serves no participant on that database', async () => {
    const { reason } = await abortedBy(
      run(() => Promise.allSettled([orders.add('orders'), new AmbientStore().add('x')])),
    )
    expect(reason.message).toMatch(/Await startService or serve\(\)/)
  })

  test('an error in an operation on another database', async () => {
    const { reason } = await abortedBy(run((tx) => tx.on('kiosk').elsewhere()))
    expect(reason.message).toMatch(/kiosk\.elsewhere used a database other than.*outside\(/)
  })

  test('the database itself anywhere else, and in outside()', async () => {
    await orders.add('free')
    await abortedBy(
      run(async () => {
        await orders.add('orders')
        await outside(() => orders.add('audit'))
        await outside(() => run(() => coins.add('free')))
        expect(orders.alone.splice(0)).toEqual(['free', 'audit'])
        throw new Error('no')
      }),
    )
    expect(coins.value('free')).toBe(1)
  })
})

test('a session that was retained from another transaction writes nothing for the callback, whose transaction aborts', async () => {
  const retained = Promise.withResolvers<SimulatedSession | undefined>()
  const held = Promise.withResolvers<void>()
  const owner = run(async () => {
    retained.resolve(await ambientSession(orders.resource))
    await held.promise
  })
  const stranger = run(async (tx) => {
    await tx.on('stock').reserve(1)
    const session = await retained.promise
    await failureOf(Promise.resolve(session?.table.add('orders', 1)))
  }).finally(held.resolve)
  expect((await abortedBy(stranger)).reason.message).toMatch(/which belongs to another transaction/)
  await owner
  expect(changes()).toEqual([0, 0, 0])
})

test.each([
  ['was refused', true],
  ['has returned', false],
])('a transaction that an operation leaves running is independent if the operation %s', async (_, isRefused) => {
  const had = orders.value('left')
  const outer = run(async (tx) => {
    await orders.add('orders')
    await failureOf(tx.on('shop').begin(isRefused))
    if (isRefused) await left // after a return, that transaction waits for the outcome
  })
  if (isRefused) await abortedBy(outer)
  else await outer
  await left
  expect([orders.value('left') - had, ...changes()]).toEqual([1, isRefused ? 0 : 1, 0, 0])
})

test('a service that does not reply leaves capacity in the own database for transactions that do not need it', async () => {
  const silentService = defineParticipant({ name: 'silent', resource: memoryResource(), operations: { ping: () => 1 } })
  const place = (nth: number) => async (tx: Transaction) => {
    await orders.add(`order ${nth}`)
    await tx.on<typeof silentService>('silent').ping() // it is not served
  }
  const silent = Array.from({ length: 8 }, (_, nth) => failureOf(run(place(nth))))
  await run(() => orders.add('orders')) // waits until some have given up
  const result = (await Promise.all(silent)).map((error) => isTransactionAborted(error) && error.reason.code)
  const [waited, gaveUp] = ['unreachable', 'overloaded']
  expect(result).toEqual([waited, waited, gaveUp, gaveUp, gaveUp, gaveUp, gaveUp, gaveUp])
})

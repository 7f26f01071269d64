import { AsyncLocalStorage } from 'node:async_hooks'
import { inspect } from 'node:util'
import { connect, isTransactionAborted, outside, type Transaction, type TransactionAborted } from '@verdict/client'
import { currentSession, defineParticipant } from '@verdict/participant'
import { afterAll, beforeAll, beforeEach, describe, expect, expectTypeOf, test } from 'vitest'
import { startInProcess } from '../src/in-process.ts'
import { memoryResource, type SimulatedSession } from '../src/index.ts'

class HttpError extends Error {
  readonly status: number
  readonly code: string

  constructor(status: number, code: string, message: string) {
    super(message)
    this.status = status
    this.code = code
  }
}

const stock = memoryResource({ tea: 3 })
const shop = defineParticipant({ name: 'shop', resource: stock, refusals: HttpError })
const payments = defineParticipant({
  name: 'payments',
  resource: memoryResource({ ada: 100 }),
  operations: {
    charge(cents: number, { table }) {
      if (cents > 100) throw new HttpError(402, 'declined', `Ada cannot pay ${cents}.`)
      if (cents === 0) throw new HttpError(400, 'nothing', 'nothing to pay')
      if (cents < 0) throw Object.assign(new Error('less than nothing'), { status: 400 })
      return table.add('ada', -cents)
    },
    left: (_: undefined, { table }) => table.get('ada'),
  },
  refusals: [HttpError],
})

/** A function of the service that works with any session. */
async function take(pieces: number, { table }: SimulatedSession) {
  const left = Number(await table.getForUpdate('tea')) - pieces
  if (left < 0) throw new HttpError(410, 'sold_out', 'No tea is left.')
  await table.put('tea', left)
}

let verdict: Awaited<ReturnType<typeof start>>
const start = () => startInProcess({ participants: { shop, payments } })
beforeAll(async () => {
  verdict = await start()
})
afterAll(() => verdict.stop())

const left = async () => {
  const { value } = await verdict.client.transaction(async (tx) => [
    await tx.local(shop, ({ table }) => table.get('tea')),
    await tx.on('payments').left(),
  ])
  return value
}
let before: unknown[]
beforeEach(async () => {
  before = await left()
})

async function abortedBy(work: Promise<unknown>): Promise<TransactionAborted> {
  const error = await work.then(
    () => undefined,
    (thrown: unknown) => thrown,
  )
  if (!isTransactionAborted(error)) throw new Error('expected an abort', { cause: error })
  return error
}

test('local work commits together with the calls to other services', async () => {
  const box = { pieces: 1, wrap: () => 'paper' }
  const { value, receipt } = await verdict.client.transaction(async (tx) => {
    const taken = await tx.local(shop, async (session) => {
      expectTypeOf(session.table).toEqualTypeOf<SimulatedSession['table']>()
      await take(box.pieces, session)
      return box
    })
    await tx.on('payments').charge(5)
    return taken
  })
  expect(value).toBe(box) // it was not encoded
  expect(receipt.participants.toSorted()).toEqual(['payments', 'shop'])
  expect(await left()).toEqual([2, 95])
})

test('local work runs in the context of its caller, and nested code finds its session', async () => {
  const request = new AsyncLocalStorage<string>()
  const seen = await request.run('request 7', () =>
    verdict.client.transaction((tx) =>
      tx.local(shop, async ({ id }) => {
        await Promise.resolve()
        return [request.getStore(), await currentSession(stock).table.get('tea'), id === tx.id]
      }),
    ),
  )
  expect(seen.value).toEqual(['request 7', before[0], true])
})

describe('while it runs, local work', () => {
  test('may call other services', async () => {
    await verdict.client.transaction((tx) =>
      tx.local(shop, async (session) => {
        await tx.on('payments').charge(5)
        await take(1, session)
      }),
    )
    expect(await left()).toEqual([Number(before[0]) - 1, Number(before[1]) - 5])
  })

  test.each([
    [
      'tx.local on the same participant',
      /shop was called inside the tx.local callback of shop, but the call would wait for that callback/,
      (tx: Transaction) => tx.local(shop, () => 1),
    ],
    [
      'tx.local that leads back to the same participant',
      /shop was called inside the tx.local callback of payments/,
      (tx: Transaction) => tx.local(payments, () => tx.local(shop, () => 1)),
    ],
    ['another transaction', /A transaction was requested inside/, () => verdict.client.transaction(() => 1)],
  ])('may not start %s', async (_, message, nested) => {
    const { reason } = await abortedBy(
      verdict.client.transaction((tx) => tx.local(shop, async () => void (await nested(tx)))),
    )
    expect(reason.message).toMatch(message)
  })
})

test.each<[string, (tx: Transaction) => Promise<unknown>]>([
  ['its context', (tx) => tx.local(shop, ({ id }) => id)],
  ['a copy of the transaction', async (tx) => ({ ...tx }).id],
  ['the transaction', async (tx) => tx.id],
])('a transaction is recorded if its callback has read the id from %s', async (_, read) => {
  const { value, receipt } = await verdict.client.transaction(async (tx) => {
    await tx.local(shop, ({ table }) => table.get('tea'))
    const id = await read(tx)
    await tx.on('payments').charge(1)
    return id
  })
  expect(value).toBe(receipt.id)
  expect(await verdict.client.look(receipt.id)).toMatchObject({ kind: 'recorded', outcome: 'committed' })
})

test('the context of local work accepts another id, such as that of an order, and prints its current id', async () => {
  const { value, receipt } = await verdict.client.transaction((tx) =>
    tx.local(shop, (context) => {
      const printed = inspect(context)
      const order = Object.assign(context, { id: 'order 7' })
      return [printed, order.id, { ...order }.id, inspect(order)]
    }),
  )
  expect(value).toEqual([
    expect.stringContaining(`id: '${receipt.id}'`),
    'order 7',
    'order 7',
    expect.stringContaining("id: 'order 7'"),
  ])
})

test('a transaction does not commit on data that local work read in a branch that has already ended', async () => {
  const prices = memoryResource({ tea: 3 })
  const menu = defineParticipant({ name: 'menu', resource: prices })
  await using _ = await menu.serve({ settings: { idleMs: 100 } })
  const { reason } = await abortedBy(
    verdict.client.transaction(async (tx) => {
      await tx.local(menu, ({ table }) => table.get('tea'))
      // The other one gets the lock once the branch of the first one has ended.
      const change = (other: Transaction) => other.local(menu, ({ table }) => table.put('tea', 4))
      await outside(() => verdict.client.transaction(change, { retry: 'retryable' }))
      await tx.on('payments').charge(5)
    }),
  )
  expect(reason).toMatchObject({ code: 'budget-spent', participant: 'menu' })
  expect([prices.value('tea'), await left()]).toEqual([4, before])
})

test('two tx.local callbacks that wait for each other fail with an error instead of hanging', async () => {
  const run = verdict.client.transaction((tx) =>
    Promise.all([tx.local(shop, () => tx.on('payments').left()), tx.local(payments, () => tx.local(shop, () => 1))]),
  )
  expect((await abortedBy(run)).reason.message).toMatch(/would wait for that callback to finish/)
})

test('code that local work leaves running can begin transactions like any other code', async () => {
  let later: Promise<unknown> = Promise.resolve()
  let go = (): void => {}
  await verdict.client.transaction((tx) =>
    tx.local(shop, () => {
      const ended = new Promise<void>((resolve) => {
        go = resolve
      })
      later = ended.then(() => verdict.client.transaction((next) => next.on('payments').left()))
    }),
  )
  go()
  expect(await later).toMatchObject({ outcome: 'committed' })
})

test('a client that gives up releases its locks', async () => {
  const giving = new AbortController()
  const aborted = Promise.withResolvers<void>()
  const given = verdict.client.transaction(
    (tx) =>
      tx.local(shop, async (session) => {
        session.signal.addEventListener('abort', () => aborted.resolve())
        await take(1, session)
        giving.abort()
        await new Promise(() => undefined)
      }),
    { signal: giving.signal },
  )
  expect((await abortedBy(given)).reason.code).toBe('client-aborted')
  await aborted.promise
  const { value } = await verdict.client.transaction((tx) => tx.local(shop, ({ table }) => table.getForUpdate('tea')))
  expect(value).toBe(before[0])
})

describe('an error of local work', () => {
  test('reaches the transaction callback unchanged, and ends the transaction', async () => {
    let caught: unknown
    const run = verdict.client.transaction(async (tx) => {
      await tx.on('payments').charge(5)
      await tx
        .local(shop, (session) => take(1000, session))
        .catch((error: unknown) => {
          caught = error
        })
    })
    const { reason, status, answer } = await abortedBy(run)
    expect(caught).toBeInstanceOf(HttpError)
    expect(reason).toMatchObject({ code: 'sold_out', participant: 'shop', retryable: false })
    expect([status, answer]).toEqual([410, { code: 'sold_out', message: 'No tea is left.' }])
    expect(await left()).toEqual(before)
  })

  test.each([
    [0, /: nothing to pay\. A call that fails aborts the whole transaction/],
    [
      -1,
      /: Error: less than nothing\. Add its class to the option refusals, .* its HTTP status\. A call that fails aborts/,
    ],
  ])('appears as a complete message before the advice: %j', async (cents, pattern) => {
    const run = verdict.client.transaction(async (tx) => {
      await tx
        .on('payments')
        .charge(cents)
        .catch(() => undefined)
    })
    expect((await abortedBy(run)).message).toMatch(pattern)
  })

  test('causes no unhandled rejection', async () => {
    const run = verdict.client.transaction(async (tx) => {
      const unseen = tx.local(shop, () => new Promise(() => undefined))
      await tx.on('payments').charge(500)
      await unseen
    })
    expect((await abortedBy(run)).reason.code).toBe('declined')
  })

  test('cannot be ignored if the work could not start', async () => {
    const elsewhere = defineParticipant({ name: 'elsewhere', resource: memoryResource() })
    const run = verdict.client.transaction(async (tx) => {
      await tx.local(elsewhere, () => 1).catch(() => undefined)
      await tx.on('payments').charge(1)
    })
    expect((await abortedBy(run)).reason.message).toMatch(/does not serve it/)
  })

  test('is the cause of the abort if the transaction callback does not catch it', async () => {
    const wrong = new TypeError('not for customers')
    const throws = () => {
      throw wrong
    }
    const { cause, status, answer } = await abortedBy(verdict.client.transaction((tx) => tx.local(shop, throws)))
    expect(cause).toBe(wrong)
    expect([status, answer.code]).toEqual([500, 'internal'])
  })
})

test('the status of a refusal is the status of the error in the service that refused', async () => {
  const run = verdict.client.transaction(async (tx) => {
    await tx.local(shop, (session) => take(1, session))
    await tx.on('payments').charge(500)
  })
  const { status, answer } = await abortedBy(run)
  expect([status, answer]).toEqual([402, { code: 'declined', message: 'Ada cannot pay 500.' }])
  expect(await left()).toEqual(before)
})

test('local work runs only for the client of its own process', async () => {
  await using stranger = await connect({ owner: 'stranger' })
  const { reason } = await abortedBy(stranger.transaction((tx) => tx.on('shop')['(local)']?.('guessed')))
  expect(reason).toMatchObject({ code: 'unknown-operation' })
})

describe('tx.local is refused', () => {
  const elsewhere = defineParticipant({ name: 'elsewhere', resource: memoryResource() })

  test.each<[string, RegExp, (tx: Transaction) => Promise<unknown>]>([
    ['for a participant that is not served', /this process does not serve it/, (tx) => tx.local(elsewhere, () => 1)],
    [
      'without a participant',
      /given undefined: expected a participant from defineParticipant/,
      (tx) => tx.local(undefined as never, () => 1),
    ],
    ['without a callback', /given undefined: expected a callback/, (tx) => tx.local(shop, undefined as never)],
    [
      'after calls that may have gone to another process',
      /Call tx\.local first/,
      async (tx) => {
        await tx.on('payments')['left']?.()
        await tx.local(payments, () => 1)
      },
    ],
  ])('%s', async (_, message, work) => {
    const { reason } = await abortedBy(verdict.client.transaction((tx) => work(tx)))
    expect(reason.message).toMatch(message)
  })
})

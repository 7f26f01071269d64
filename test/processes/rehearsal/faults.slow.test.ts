import { createTRPCClient, httpBatchLink, httpLink } from '@trpc/client'
import { initTRPC } from '@trpc/server'
import { createExpressMiddleware } from '@trpc/server/adapters/express'
import { afterCommit } from '@verdict/client'
import type { Rehearsal } from '@verdict/testing'
import { Mutex } from 'async-mutex'
import DataLoader from 'dataloader'
import type { RequestHandler } from 'express'
import pLimit from 'p-limit-3'
import PQueue8 from 'p-queue-8'
import { describe, expect, test } from 'vitest'
import {
  addReservation,
  expectFaults,
  expectNoFault,
  ordering,
  reserve,
  route,
  shop,
  testSharedQueue,
  timeout,
} from './rehearsals.ts'
import { post } from './shop.ts'

// Each fault that Verdict cannot see is rehearsed twice: as users write it, and with the remedy of the manual.

const { verdict, orders, stock, ledger } = shop

describe('a shared queue of p-queue 8', () =>
  testSharedQueue(() => {
    const queue = new PQueue8({ concurrency: 1 })
    return (job) => queue.add(job)
  }))

test('a shared queue is found even if it delays only some runs', async () => {
  const limit = pLimit(3)
  await expectFaults(
    ordering((n) => limit(() => reserve(n))),
    ['overlap'],
    'A queue, a limiter or a batching client',
  )
})

describe('tRPC', () => {
  const trpc = initTRPC.create()
  const router = trpc.router({ reserve: trpc.procedure.input(Number).mutation(({ input }) => stock.add(input)) })
  stock.app.use('/trpc', createExpressMiddleware({ router }))
  const url = `${stock.url}/trpc`

  test('fails the scene with overlapping runs if a shared client has httpBatchLink', async () => {
    const client = createTRPCClient<typeof router>({ links: [httpBatchLink({ url })] })
    await expectFaults(ordering(client.reserve.mutate), ['overlap'], 'batching client')
  })

  test('passes with httpLink', { timeout }, async () => {
    const client = createTRPCClient<typeof router>({ links: [httpLink({ url })] })
    await expectNoFault(() => ordering(client.reserve.mutate))
  })
})

describe('a DataLoader', () => {
  stock.app.post('/batch', async ({ body }, response) => {
    for (const customer of body.customers) await stock.add(customer)
    response.sendStatus(201)
  })
  const createLoader = (): DataLoader<number, number> =>
    new DataLoader((customers) => post(`${stock.url}/batch`, { customers }).then(() => customers), { cache: false })
  const loading = (loader: () => DataLoader<number, number>): Rehearsal => ({
    ...ordering(reserve),
    run: (n) =>
      verdict.join(async () => {
        await loader().load(n)
        await orders.add(n)
      }),
  })

  test('fails the scene with overlapping runs if all requests share it', async () => {
    const shared = createLoader()
    await expectFaults(
      loading(() => shared),
      ['overlap'],
      'batching client',
    )
  })

  test('passes if each request has its own', { timeout }, () => expectNoFault(() => loading(createLoader)))
})

describe('a route that sells the last two items', () => {
  const sell = async (customer: number): Promise<number> => {
    if ((await stock.customers()).length >= 2) return 409
    await stock.add(customer)
    return 201
  }
  const selling = (guarded: (customer: number) => Promise<number>): Rehearsal =>
    ordering(
      route(async ({ body }, response) => void response.sendStatus(await guarded(body.customer))),
      {},
      ({ committed }) => expect(committed.length).toBeLessThanOrEqual(2),
    )

  test('fails the scene with overlapping runs if its check has no lock', () =>
    expectFaults(selling(sell), ['overlap'], 'without locking it'))

  test('fails the scene with overlapping runs if a mutex guards its check', async () => {
    const mutex = new Mutex()
    await expectFaults(
      selling((customer) => mutex.runExclusive(() => sell(customer))),
      ['overlap'],
      'A mutex',
    )
  })

  test('passes with a row lock, although runs wait for each other and some are refused', { timeout }, async () => {
    const locking = selling(async (customer) => {
      await stock.pool.query('select from shelf where id = 1 for update')
      return await sell(customer)
    })
    await expectNoFault(() => locking)
  })
})

describe.for([{}, { retry: 'contention' }] as const)(
  'an idempotency cache, whose caller has the options %o',
  (options) => {
    function caching(when: (store: () => void) => void): Rehearsal {
      const answered = new Map<string | undefined, unknown>()
      const replay: RequestHandler = (request, response, next) => {
        const key = request.get('idempotency-key')
        if (answered.has(key)) return void response.status(201).json(answered.get(key))
        const json = response.json.bind(response)
        response.json = (body) => {
          when(() => answered.set(key, body))
          return json(body)
        }
        next()
      }
      return ordering(route(replay, addReservation), options)
    }

    test('fails the scene with a retry', () =>
      expectFaults(
        caching((store) => store()),
        ['retry'],
        'An idempotency cache',
      ))

    test('passes if it is filled in afterCommit', { timeout }, () => expectNoFault(() => caching(afterCommit)))
  },
)

describe('an event of the last service in a chain', () => {
  let chains = 0

  function announcing(when: (send: () => void) => void): Rehearsal {
    const events: number[] = []
    const path = `/bookings${++chains}`
    ledger.app.post(path, async ({ body }, response) => {
      await ledger.add(body.customer)
      when(() => events.push(body.customer))
      response.sendStatus(201)
    })
    const book: RequestHandler = ({ body }, _, next) => post(ledger.url + path, body).then(() => next())
    return {
      ...ordering(route(book, addReservation), {}, async ({ committed }) => {
        expect(await ledger.customers()).toEqual(committed)
        expect(events.toSorted((one, other) => one - other)).toEqual(committed)
      }),
      reset: () => shop.reset().then(() => events.splice(0)),
    }
  }

  test('fails the first scene with an abort if it is sent before the commit', () =>
    expectFaults(
      announcing((send) => send()),
      ['abort'],
      'is sent before the commit',
    ))

  test('passes if it is sent in afterCommit', { timeout }, () => expectNoFault(() => announcing(afterCommit)))
})

test('runs that reach the application over the network pass', { timeout }, async () => {
  const direct = ordering(reserve)
  orders.app.post('/orders', async ({ body }, response) => {
    const [{ status }] = await Promise.allSettled([direct.run(body.customer)])
    response.sendStatus(status === 'fulfilled' ? 201 : 409)
  })
  await expectNoFault(() => ({ ...direct, run: (customer) => post(`${orders.url}/orders`, { customer }) }))
})

// Starts the shop for the test file that imports this module, and rehearses orders in it.
import { AsyncResource } from 'node:async_hooks'
import type { TransactionOptions } from '@verdict/client'
import { type Rehearsal, rehearse, type SceneName } from '@verdict/testing'
import type { RequestHandler } from 'express'
import { afterAll, expect, test } from 'vitest'
import { post, type Shop, startShop } from './shop.ts'

/** How often each correct service is rehearsed. Set `REHEARSALS=200` to look for false alarms. */
const repeats = Number(process.env['REHEARSALS'] ?? 1)
export const timeout: number = 180_000 * repeats

export const shop: Shop = await startShop()
afterAll(() => shop[Symbol.asyncDispose]())
const { verdict, orders, stock } = shop

type Step = (customer: number) => Promise<unknown>

let routes = 0

/** Adds a route to `stock`, and returns a client for it. */
export function route(...handlers: RequestHandler[]): Step {
  const path = `/route${++routes}`
  stock.app.post(path, ...handlers)
  return (customer) => post(stock.url + path, { customer }, { 'idempotency-key': `order-${customer}` })
}

export const addReservation: RequestHandler = async ({ body }, response) => {
  await stock.add(body.customer)
  response.status(201).json({})
}
export const reserve: Step = route(addReservation)
const lookUp = route((_, response) => void response.json({}))

/** Stores an order and reserves its item, and expects both for exactly the runs that committed. */
export function ordering(
  step: Step,
  options: TransactionOptions = {},
  checkMore: Rehearsal['check'] = () => {},
): Rehearsal {
  return {
    reset: () => shop.reset(),
    run: (n) =>
      verdict.join(async () => {
        await orders.add(n)
        await step(n)
      }, options),
    async check(result) {
      expect(await orders.customers()).toEqual(result.committed)
      expect(await stock.customers()).toEqual(result.committed)
      await checkMore(result)
    },
  }
}

export async function expectFaults(rehearsal: Rehearsal, scenes: readonly SceneName[], cause: string): Promise<void> {
  const report = await rehearse({ ...rehearsal, settleMs: 0 })
  expect(report.faults.map(({ scene }) => scene)).toEqual(scenes)
  expect(() => report.assert()).toThrow(cause)
}

export async function expectNoFault(create: () => Rehearsal): Promise<void> {
  for (let count = 0; count < repeats; count += 1) {
    const report = await rehearse(create())
    report.assert()
    expect(report.lines).toHaveLength(4)
  }
}

export type Job = () => Promise<unknown>

/** Defines the tests of one queue library. `createQueue` returns a queue that runs one job at a time. */
export function testSharedQueue(createQueue: () => (job: Job) => Promise<unknown>): void {
  test('fails the scene with overlapping runs', async () => {
    const enqueue = createQueue()
    await expectFaults(
      ordering((n) => enqueue(() => reserve(n))),
      ['overlap'],
      'AsyncResource.bind',
    )
  })

  test('fails the scene with overlapping runs if the callback continues after its request', async () => {
    const enqueue = createQueue()
    await expectFaults(
      ordering((n) => enqueue(() => reserve(n)).then(() => lookUp(n))),
      ['overlap'],
      'AsyncResource.bind',
    )
  })

  test('fails the scene with overlapping runs if the application hides the error, as a route does', async () => {
    const enqueue = createQueue()
    const rehearsal = ordering((n) => enqueue(() => reserve(n)))
    const run = (n: number): Promise<unknown> =>
      Promise.resolve(rehearsal.run(n)).catch(() => Promise.reject(new Error('status 500')))
    await expectFaults({ ...rehearsal, run }, ['overlap'], 'AsyncResource.bind')
  })

  test('passes if each job is wrapped in AsyncResource.bind', { timeout }, async () => {
    const enqueue = createQueue()
    await expectNoFault(() => ordering((n) => enqueue(AsyncResource.bind(() => reserve(n)))))
  })
}

import 'reflect-metadata'
import { ForbiddenException, HttpException, Inject, type InjectionToken, type Provider, Scope } from '@nestjs/common'
import { REQUEST } from '@nestjs/core'
import { afterCommit, defineParticipant } from '@verdict/participant'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { OperationRequest, VerdictModule } from '../src/index.ts'
import { startApplication } from './applications.ts'

class Basket {
  readonly request: OperationRequest<string>
  readonly #items: string[] = []

  constructor(request: OperationRequest<string>) {
    if (request.input === 'stranger') throw new ForbiddenException('Unknown customer.')
    this.request = request
  }

  add(item: string): readonly string[] {
    this.#items.push(item)
    return this.#items
  }
}
Inject(REQUEST)(Basket, undefined, 0)

const providers: Provider[] = [
  Basket,
  { provide: 'checkout', inject: [Basket], useFactory: (basket: Basket) => ({ basket }) },
  { provide: 'customer', inject: [REQUEST], useFactory: (request: OperationRequest) => request.input },
  { provide: 'clock', scope: Scope.TRANSIENT, useFactory: () => ({ now: 12 }) },
]

const defineShop = (operation: (input: string) => unknown) =>
  defineParticipant({
    name: 'shop',
    resource: memoryResource(),
    operations: { use: operation },
    refusals: HttpException,
  })
type Shop = ReturnType<typeof defineShop>

let running: AsyncDisposable
beforeEach(async () => {
  running = await startInProcess()
})
afterEach(() => running[Symbol.asyncDispose]())

/** Serves one operation, which `define` makes from the injected providers. */
async function serve(inject: readonly InjectionToken[], define: (...injected: never[]) => (input: string) => unknown) {
  const useFactory = (...injected: never[]) => defineShop(define(...injected))
  const app = await startApplication<{ shop: Shop }>({
    imports: [
      VerdictModule.forRootAsync({ useFactory: () => ({ name: 'shop' }), participant: { inject, useFactory } }),
    ],
    providers,
  })
  return { ...app, call: (input: string) => app.verdict.transaction((tx) => tx.on('shop').use(input)) }
}

test('concurrent transactions do not share a request-scoped provider, and the providers of one call do', async () => {
  const bothRunning = Promise.withResolvers<void>()
  let started = 0
  await using app = await serve(
    [Basket, 'checkout'],
    (basket: Basket, checkout: { basket: Basket }) => async (name) => {
      basket.add(name)
      started += 1
      if (started === 2) bothRunning.resolve()
      await bothRunning.promise
      return checkout.basket.add(basket.request.input)
    },
  )
  const receipts = await Promise.all([app.call('ann'), app.call('bob')])
  expect(receipts.map(({ value }) => value)).toEqual([
    ['ann', 'ann'],
    ['bob', 'bob'],
  ])
})

test('each call of one transaction has its own instance, also through a method that the factory has bound', async () => {
  await using app = await serve([Basket], (basket: Basket) => basket.add.bind(basket))
  const { value } = await app.verdict.transaction(async (tx) => [
    await tx.on('shop').use('mug'),
    await tx.on('shop').use('cup'),
  ])
  expect(value).toEqual([['mug'], ['cup']])
})

test('REQUEST holds the id of the transaction, the operation and its input', async () => {
  await using app = await serve([REQUEST], (request: object) => () => [
    request instanceof OperationRequest,
    { ...request },
  ])
  const { receipt, value } = await app.call('ann')
  expect(value).toEqual([true, { id: receipt.id, operation: 'use', input: 'ann' }])
})

test('a deferred call has its own instance, and a callback after the commit has the instance of its call', async () => {
  const seen: string[] = []
  await using app = await serve([Basket], (basket: Basket) => () => {
    afterCommit(() => void seen.push(basket.request.input))
  })
  await app.verdict.transaction(async (tx) => {
    await tx.on('shop').use('now')
    tx.after('shop').use('later')
  })
  await vi.waitFor(() => expect(seen.toSorted()).toEqual(['later', 'now']))
})

test('an exception in the constructor of a request-scoped provider refuses the call', async () => {
  await using app = await serve([Basket], (basket: Basket) => (name) => basket.add(name))
  await expect(app.call('stranger')).rejects.toMatchObject({ status: 403, answer: { message: 'Unknown customer.' } })
})

test('a request-scoped provider that is not an object fails the call', async () => {
  await using app = await serve(['customer'], (customer: string) => () => customer !== 'blocked')
  await expect(app.call('blocked')).rejects.toThrow('provider customer is not an object')
})

test('the start fails if the factory itself uses a request-scoped provider', async () => {
  const starting = serve(
    [Basket],
    ({ request }: Basket) =>
      () =>
        request.input,
  )
  await expect(starting).rejects.toThrow('provider Basket was used outside an operation')
})

test('a transient provider is created once for the participant', async () => {
  await using app = await serve(
    ['clock'],
    ({ now }: { now: number }) =>
      () =>
        now,
  )
  expect((await app.call('ann')).value).toBe(12)
})

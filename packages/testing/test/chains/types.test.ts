import type { Contract, Implements, Verdict } from '@verdict/client'
import {
  type AroundCall,
  type CallContext,
  type DeferredCallContext,
  defineParticipant,
  type OperationFunction,
  operation,
} from '@verdict/participant'
import type { TransactionId } from '@verdict/protocol'
import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { memoryResource, type SimulatedSession, type SimulatedTable, startInProcess } from '../../src/index.ts'

// The compiler checks most of this file: each `@ts-expect-error` fails the type check if its line compiles.

/**
 * The ledger and the stock call each other, so one of them needs an interface: the type of each would otherwise depend
 * on itself.
 */
interface StockApi {
  price(sku: string): number
}

const ledger = defineParticipant({
  name: 'ledger',
  resource: memoryResource(),
  callers: ['test', 'stock'],
  operations: {
    book: { input: z.object({ cents: z.number() }), run: ({ cents }, { table }) => table.add('cents', cents) },
    value: (sku: string, { on }) => on<Contract<StockApi>>('stock').price(sku),
  },
})
type Ledger = typeof ledger

const sell = (cents: number, { on }: CallContext) => on<Ledger>('ledger').book({ cents })

const sellChecked = operation({
  input: z.number(),
  async run(cents, { table, on, caller }: SimulatedSession & CallContext) {
    await table.put('buyer', caller)
    return await on<Ledger>('ledger').book({ cents })
  },
})

const forCaller = ({ context }: AroundCall<CallContext>, run: () => Promise<unknown>) => context.caller && run()

const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource(),
  callers: ['test', 'ledger'],
  around: forCaller,
  operations: { price: (sku: string) => sku.length, sell, sellChecked },
})

test('services that call each other get typed results', async () => {
  expectTypeOf<Implements<typeof stock, StockApi>>().toEqualTypeOf<typeof stock>()
  await using verdict = await startInProcess({ participants: { ledger, stock } })
  const value = await verdict.client.join(async ({ on }) => ({
    price: await on('ledger').value('mug'),
    sold: await on('stock').sell(5),
    checked: await on('stock').sellChecked(2),
  }))
  expectTypeOf(value).toEqualTypeOf<{ price: number; sold: number; checked: number }>()
  expect(value).toEqual({ price: 3, sold: 5, checked: 7 })
})

test('a call, a hook or a join that does not fit the types does not compile', () => {
  const orders = defineParticipant({
    name: 'orders',
    resource: memoryResource(),
    around({ operation, input, context }, run) {
      expectTypeOf(operation).toBeString()
      expectTypeOf(input).toBeUnknown()
      expectTypeOf(context.table).toEqualTypeOf<SimulatedTable>()
      expectTypeOf(context.owner).toBeString()
      expectTypeOf(context.metadata['undeclared']).toBeUnknown()
      // @ts-expect-error: the session has no such member
      void context.sql
      return run()
    },
    operations: {
      async place(cents: number, { on }) {
        // @ts-expect-error: cents is a number
        await on<Ledger>('ledger').book({ cents: 'five' })
        // @ts-expect-error: the ledger has no such operation
        await on<Ledger>('ledger').cook({ cents })
        return await on<Ledger>('ledger').book({ cents })
      },
    },
  })
  const check = (verdict: Verdict<{ orders: typeof orders }>): void => {
    expectTypeOf(verdict.join((tx) => tx.on('orders').place(1))).toEqualTypeOf<Promise<number>>()
    // @ts-expect-error: no such service is registered
    void verdict.join((tx) => tx.on('ordres').place(1))
    // @ts-expect-error: only the owner's callback has the id
    void verdict.join((tx) => tx.id)
    // @ts-expect-error: a kept id needs transaction
    void verdict.join(() => 1, { id: verdict.newId() })
    // @ts-expect-error: tx.local calls other services with tx.on
    void verdict.transaction((tx) => tx.local(orders, ({ on }) => on))
  }
  expectTypeOf(check).toBeFunction()
})

test('operations with the types of 0.3.0 can be served, and called with a context that has no caller', async () => {
  type Session = SimulatedSession
  const double: OperationFunction<Session, number, number> = (n) => 2 * n
  const triple = operation({ input: z.number(), run: (n, _session: Session) => 3 * n })
  const negate = (n: number, _context: Session & DeferredCallContext) => -n
  const { operations } = defineParticipant({
    name: 'sums',
    resource: memoryResource(),
    operations: { double, triple, negate },
  })
  const context = { table: {} as SimulatedTable, id: 'id' as TransactionId, signal: AbortSignal.abort() }
  const deferred = { ...context, key: 'key', after: () => expect.unreachable() }
  const results = [double(1, deferred), triple.run(1, context), operations.negate.run(1, context)]
  expect(await Promise.all(results.map(async (result) => await result))).toEqual([2, 3, -1])
})

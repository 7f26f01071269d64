import type { Contract, Implements, Verdict } from '@verdict/client'
import {
  type CallContext,
  type DeferredCallContext,
  defineParticipant,
  type OperationContext,
} from '@verdict/participant'
import { memoryResource, type SimulatedSession, startInProcess } from '@verdict/testing'
import { expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'

// The compiler checks most of this file: each `@ts-expect-error` fails the type check if its line compiles.

interface Stock {
  reserve(input: { sku: string; count?: number }): Promise<{ left: number; at: Date }>
  count: () => number
  find(sku?: string): Promise<string | undefined>
  notify(sku: string): Promise<void>
}

const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource(),
  operations: {
    reserve: {
      input: z.object({ sku: z.string(), count: z.number().default(1) }),
      run: ({ count }) => ({ left: 10 - count, at: new Date(0), shelf: 'A' }),
    },
    count: () => 10,
    find: async (sku?: string) => sku,
    notify: (sku: string | number) => `${sku}`,
    restock: (sku: string) => sku,
  },
})

type Served = typeof stock

test('a caller that knows only the interface gets typed results', async () => {
  await using verdict = await startInProcess({ participants: { stock } })
  const { value } = await verdict.client.transaction((tx) => tx.on<Contract<Stock>>('stock').reserve({ sku: 'mug' }))
  expectTypeOf(value).toEqualTypeOf<{ left: number; at: Date }>()
  expect(value).toMatchObject({ left: 9, at: new Date(0) })
})

test('a call that does not fit the interface does not compile', () => {
  const check = async (verdict: Verdict<{ stock: Contract<Stock>; other: Served }>): Promise<void> => {
    await verdict.transaction(async (tx) => {
      expectTypeOf(await tx.on('stock').count()).toEqualTypeOf<number>()
      expectTypeOf(await tx.on('stock').find()).toEqualTypeOf<string | undefined>()
      expectTypeOf(await tx.on('other').restock('mug')).toEqualTypeOf<string>()
      tx.after('stock').notify('mug')
      // @ts-expect-error: the sku is a string
      await tx.on('stock').reserve({ sku: 1 })
      // @ts-expect-error: the argument is required
      await tx.on('stock').reserve()
      // @ts-expect-error: the operation takes no argument
      await tx.on('stock').count(1)
      // @ts-expect-error: the interface has no such operation
      await tx.on('stock').restock('mug')
      // @ts-expect-error: the argument is a string
      tx.after('stock').notify(1)
    })
    const { values } = await verdict.submit([verdict.call('stock').count(), verdict.call('stock').find('mug')])
    expectTypeOf(values).toEqualTypeOf<readonly [number, string | undefined] | undefined>()
    // @ts-expect-error: a field is misspelt
    await verdict.submit([verdict.call('stock').reserve({ sku: 'mug', cuont: 2 })])
  }
  expect(check).toBeTypeOf('function')
})

test('an interface whose members cannot be operations does not compile', () => {
  // @ts-expect-error: an operation has one argument
  expectTypeOf<Contract<{ reserve(sku: string, count: number): void }>>()
  // @ts-expect-error: an operation is a function
  expectTypeOf<Contract<{ size: number }>>()
  expectTypeOf<keyof Contract<Stock>['operations']>().toEqualTypeOf<keyof Stock>()
})

test('a method may take the context as its second parameter, which callers do not pass', () => {
  interface Mailer {
    send(mail: { to: string }, context: DeferredCallContext): Promise<number>
    remind(to: string, context: { key: string }): void
    forward(to: string, context: CallContext): void
    log(line: string, context: SimulatedSession & OperationContext): void
    greet(to: string, times?: number): void
  }
  const check = (verdict: Verdict<{ mailer: Contract<Mailer> }>): Promise<unknown> =>
    verdict.join((tx) => {
      expectTypeOf(tx.on('mailer').send({ to: 'anna' })).resolves.toEqualTypeOf<number>()
      // @ts-expect-error: the input is still checked
      tx.after('mailer').send({ to: 1 })
    })
  expect(check).toBeTypeOf('function')
  // @ts-expect-error: no service passes this object
  expectTypeOf<Contract<{ reserve(sku: string, options: { count: number }): void }>>()
})

test('a participant that does not implement the interface does not compile', () => {
  expectTypeOf<Implements<Served, Stock>>().toEqualTypeOf<Served>()
  expectTypeOf<Implements<Served, { restock(sku: 'mug'): string | number }>>().toEqualTypeOf<Served>()
  // @ts-expect-error: the operation is missing
  expectTypeOf<Implements<Served, { release(sku: string): void }>>()
  // @ts-expect-error: the schema requires a field that the interface lacks
  expectTypeOf<Implements<Served, { reserve(input: { count: number }): void }>>()
  // @ts-expect-error: the operation accepts only a part of what the interface allows
  expectTypeOf<Implements<Served, { restock(sku: string | number): string }>>()
  // @ts-expect-error: the operation requires an argument
  expectTypeOf<Implements<Served, { restock(): string }>>()
  // @ts-expect-error: the result has another type
  expectTypeOf<Implements<Served, { count(): Promise<string> }>>()
  // @ts-expect-error: the result may be undefined
  expectTypeOf<Implements<Served, { find(sku: string): string }>>()
})

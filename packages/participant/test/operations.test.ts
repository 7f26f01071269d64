import type { InputOf, OutputOf, TransactionId } from '@verdict/protocol'
import { describe, expect, expectTypeOf, test } from 'vitest'
import { defineParticipant, type OperationContext, refuse } from '../src/index.ts'
import { type MemorySession, MemoryStore } from './memory-store.ts'
import { fields } from './schema.ts'

interface Charge {
  readonly account: string
  readonly cents: number
}

class PaymentDeclined extends Error {
  readonly status = 402
}

async function charge({ account, cents }: Charge, { write } = { write: (line: string) => console.log(line) }) {
  if (cents > 100) throw new PaymentDeclined(`${account} cannot pay ${cents} cents.`)
  write(`${account} ${cents}`)
  return { left: 100 - cents }
}

const resource = new MemoryStore().resource()
const written: string[] = []
const context = { write: (value) => void written.push(value) } as MemorySession & OperationContext

describe('operations that are plain functions', () => {
  const payments = defineParticipant({
    name: 'payments',
    resource,
    operations: {
      charge,
      ping: () => 'pong',
      find: (filter?: { readonly from: Date }) => filter?.from,
      first: <T extends Charge>(charges: readonly T[]) => charges[0]?.cents,
      inline: ({ cents }: Charge, { write, id }) => {
        write(id)
        return cents
      },
      async method(cents: number, { write }) {
        write('method')
        return cents
      },
      checked: { input: fields({ value: 'string' }), readOnly: true, run: ({ value }) => value.length },
    },
  })
  type Operations = (typeof payments)['operations']

  test('have the types that the functions have', () => {
    expectTypeOf<InputOf<Operations['charge']>>().toEqualTypeOf<Charge>()
    expectTypeOf<OutputOf<Operations['charge']>>().toEqualTypeOf<{ left: number }>()
    expectTypeOf<OutputOf<Operations['ping']>>().toEqualTypeOf<string>()
    expectTypeOf<InputOf<Operations['find']>>().toEqualTypeOf<{ readonly from: Date } | undefined>()
    expectTypeOf<InputOf<Operations['first']>>().toEqualTypeOf<readonly Charge[]>()
    expectTypeOf<InputOf<Operations['inline']>>().toEqualTypeOf<Charge>()
    expectTypeOf<InputOf<Operations['method']>>().toEqualTypeOf<number>()
    expectTypeOf<InputOf<Operations['checked']>>().toEqualTypeOf<{ readonly value: string }>()
    expectTypeOf<OutputOf<Operations['checked']>>().toEqualTypeOf<number>()
  })

  test('take any input, and the session of their branch', async () => {
    const input = { account: 'anna', cents: 60, more: new Map() }
    expect(payments.operations.charge.input['~standard'].validate(input)).toEqual({ value: input })
    expect(await payments.operations.charge.run(input, context)).toEqual({ left: 40 })
    expect(written).toEqual(['anna 60'])
  })

  test('take a context that a test has built', async () => {
    const { signal } = new AbortController()
    const built: MemorySession & OperationContext = { write: context.write, id: 'an id' as TransactionId, signal }
    expect(await payments.operations.inline.run({ account: 'anna', cents: 5 }, built)).toBe(5)
    expect(written.at(-1)).toBe('an id')
  })

  test('are refused by the compiler if they have other parameters', () => {
    const positional = (account: string, cents: number) => [account, cents]
    // @ts-expect-error the second argument is the context
    defineParticipant({ name: 'payments', resource, operations: { positional } })
    const elsewhere = (cents: number, { sql }: { readonly sql: string }) => [cents, sql]
    // @ts-expect-error this resource has no sql
    defineParticipant({ name: 'payments', resource, operations: { elsewhere } })
    function bound(this: Map<string, number>, account: string) {
      return this.get(account)
    }
    // @ts-expect-error a method alone lacks its object
    defineParticipant({ name: 'payments', resource, operations: { bound } })
  })
})

test.each<[string, unknown, string]>([
  ['a class', { charge: PaymentDeclined }, 'charge cannot be used: it is a class'],
  ['a schema', { charge: fields({}) }, 'charge cannot be used: it is only a schema'],
  ['a schema that can be called', { charge: Object.assign(() => 1, fields({})) }, 'it is only a schema'],
  ['nothing', { charge: undefined }, 'it is undefined, expected a function of the input, or { input, run }'],
  ['a function of three', { charge: (a: 1, b: 2, c: 3) => a + b + c }, 'it takes 3 arguments'],
  [
    'methods of an object',
    new (class Accounts {
      charge() {}
    })(),
    'does not use the methods of a class',
  ],
])('%s is not accepted as an operation', (_, operations, message) => {
  expect(() => defineParticipant({ name: 'payments', resource, operations: operations as never })).toThrow(message)
})

describe("the service's own errors", () => {
  const refusals = { 'not-enough': PaymentDeclined, 'out-of-range': RangeError }
  const { operations } = defineParticipant({
    name: 'payments',
    resource,
    refusals,
    operations: {
      charge,
      checked: {
        input: fields({ value: 'string' }),
        readOnly: true,
        run: ({ value }) => {
          throw { range: new RangeError(''), own: refuse('sold-out') }[value] ?? new TypeError(value)
        },
      },
    },
  })

  test('refuse with their code and message', async () => {
    const failed = (value: string) => Promise.resolve(operations.checked.run({ value }, context))
    const declined = Promise.resolve(operations.charge.run({ account: 'anna', cents: 101 }, context))
    const message = 'anna cannot pay 101 cents.'
    await expect(declined).rejects.toMatchObject({ name: 'Refusal', code: 'not-enough', message, retryable: false })
    await expect(failed('range')).rejects.toMatchObject({ name: 'Refusal', code: 'out-of-range' })
    await expect(failed('own')).rejects.toMatchObject({ name: 'Refusal', code: 'sold-out' })
    await expect(failed('other')).rejects.toBeInstanceOf(TypeError)
  })

  test.each([PaymentDeclined, [RangeError, PaymentDeclined]])(
    'use the code of each error if their classes are given without codes',
    async (own) => {
      const fail = (error: Error) => {
        throw error
      }
      const shop = defineParticipant({ name: 'shop', resource, refusals: own, operations: { fail } })
      const refused = (error: Error) =>
        Promise.resolve(shop.operations.fail.run(error, context)).catch((thrown) => thrown)
      const declined = new PaymentDeclined('No.')
      expect(await refused(declined)).toMatchObject({ code: 'PaymentDeclined', message: 'No.', status: 402 })
      expect(await refused(Object.assign(declined, { code: 'declined' }))).toMatchObject({ code: 'declined' })
      expect(await refused(new TypeError('broken'))).toBeInstanceOf(TypeError)
      const failure = Object.assign(new PaymentDeclined('10.0.3.7 refuses admin'), { status: 503 })
      expect(await refused(failure)).toBe(failure)
    },
  )

  test('leave the rest of a definition unchanged', async () => {
    expect(operations.checked.readOnly).toBe(true)
    expect(await operations.checked.input['~standard'].validate({})).toHaveProperty('issues')
  })

  test.each<[unknown, string]>([
    [() => PaymentDeclined, 'they are a function'],
    [[PaymentDeclined, 'declined'], 'they are a string'],
    [Error, 'would turn every failure into a refusal'],
    [{ declined: 'PaymentDeclined' }, 'declined is a string'],
    [{ ['x'.repeat(65)]: PaymentDeclined }, 'codes of 1 to 64 characters'],
  ])('that are not valid error classes are refused', (given, message) => {
    const define = () => defineParticipant({ name: 'payments', resource, operations: {}, refusals: given as never })
    expect(define).toThrow(message)
  })
})

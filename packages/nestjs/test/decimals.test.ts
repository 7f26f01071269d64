// A repeat has the decimals of the first value. `test/compatibility/data/decimal-keys` replays them in a new process.
import 'reflect-metadata'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type CallHandler, Controller, Post, UseInterceptors } from '@nestjs/common'
import { Decimal as PrismaDecimal } from '@prisma/client/runtime/client'
import { encodeStoredValue } from '@verdict/client/internal'
import Big from 'big.js'
import BigNumber from 'bignumber.js'
import { Decimal } from 'decimal.js'
import { map } from 'rxjs'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { UseTransaction } from '../src/index.ts'
import { fitDecimals, restoreValue, storeGraph } from '../src/stored-value.ts'
import { idempotency, Shop } from './shop.ts'

const require = createRequire(import.meta.url)
const shop = new Shop()
let returned: unknown
/** Gets the value after the commit, as a serializer does. */
const serialize = vi.fn<(value: unknown) => object>(() => ({}))

@Controller()
class Payments {
  @Post()
  @UseTransaction({ idempotency })
  @UseInterceptors({ intercept: (_: unknown, next: CallHandler) => next.handle().pipe(map((one) => serialize(one))) })
  pay(): Promise<unknown> {
    return shop.pay().then(() => returned)
  }
}

beforeAll(() => shop.start({ controllers: [Payments] }))
afterAll(() => shop.stop())

/** Returns what an interceptor gets in the repeat of a payment that has returned this value. */
async function repeatOf(value: unknown): Promise<unknown> {
  returned = value
  expect([await shop.sendTwice('/'), shop.paid()]).toMatchObject([[{ status: 201 }, { status: 201 }], 10])
  return serialize.mock.lastCall?.[0]
}

test.each<[string, new (text: string) => object]>([
  ['an imported decimal.js', Decimal],
  ['an imported big.js', Big],
  ['an imported bignumber.js', BigNumber],
  ['an imported Prisma', PrismaDecimal],
  ['a required decimal.js', require('decimal.js')],
  ['a required big.js', require('big.js')],
  ['a required bignumber.js', require('bignumber.js')],
  ['a required Prisma', require('@prisma/client/runtime/client').Decimal],
])('a repeat has the decimals of %s', async (_, Type) => {
  const totals = ['19.905', '-1e-30', '123456789012345678901234567890.1'].map((text) => new Type(text))
  const repeat = await repeatOf({ totals })
  expect(repeat).toStrictEqual({ totals })
  expect(repeat).toEqual({ totals: totals.map(() => expect.any(Type)) })
})

const total = new Decimal('19.9')

class Order {
  readonly total = total
  readonly lines = [{ order: this, price: new Big('0.1') }]
}

test.each<[string, unknown]>([
  ['the whole value', total],
  ['a decimal beside equal text', { note: '19.9', lines: [{ total }, { total: '19.9' }, { total: null }] }],
  ['decimals of several libraries in instances with cycles', new Order()],
  ['decimals that are not finite', [new Decimal(Number.NaN), new Decimal(Number.NEGATIVE_INFINITY)]],
])('a repeat has %s', async (_, value) => {
  expect(await repeatOf(value)).toStrictEqual(value)
})

test('a negative zero of big.js stays a decimal, although its JSON has no sign', async () => {
  expect(await repeatOf([new Big(0).times(-1)])).toStrictEqual([new Big(0)])
})

test.each<[string, unknown, unknown]>([
  ['of a cloned class', [new (Decimal.clone({ rounding: 1 }))('19.9')], ['19.9']],
  ['in a Set', new Set([total]), new Set(['19.9'])],
  ['in a Map', new Map([['total', total]]), new Map([['total', '19.9']])],
  ['in an object with toJSON', { total, toJSON: () => ({ total }) }, { total: '19.9' }],
])('a decimal %s stays JSON', async (_, value, json) => {
  expect(await repeatOf(value)).toStrictEqual(json)
})

test('a decimal with a custom toJSON is rebuilt only if that JSON is exact', async () => {
  using toJson = vi.spyOn(Big.prototype, 'toJSON')
  toJson.mockImplementation(function (this: Big) {
    return this.lt(0) ? `${this.toFixed(2)} EUR` : this.round(2).toNumber()
  })
  const prices = ['19.9', '19.905', '-1'].map((text) => new Big(text))
  expect(await repeatOf(prices)).toStrictEqual([new Big('19.9'), 19.91, '-1.00 EUR'])
})

/** The value has the long name once, but each place of a decimal repeats it. */
const pricesOf = (price: unknown): object => ({ ['prices'.repeat(200)]: Array.from({ length: 100 }, () => price) })

test('a value that is too large with the places of its decimals commits, and repeats as JSON', async () => {
  expect(await repeatOf(pricesOf(total))).toEqual(pricesOf('19.9'))
})

test("the places in a mutation's further fields refuse nothing either", () => {
  const stored = { value: {}, fields: [[['lines'], storeGraph(pricesOf(total))]] } as const
  expect(() => encodeStoredValue(stored)).toThrow('cannot be stored')
  expect(() => encodeStoredValue(fitDecimals(stored))).not.toThrow()
})

test('a stored origin loads no other module, and an unknown one leaves the JSON', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-decimals-'))
  const file = join(folder.path, 'other.cjs')
  writeFileSync(file, 'exports.default = class Other {}')
  expect(restoreValue({ value: ['19.9'], decimals: [[`require ${file}`, [['0']]]] })).toEqual(['19.9'])
  expect(require.cache).not.toHaveProperty([file])
})

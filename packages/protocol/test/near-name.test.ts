import { nearName } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'

const known = ['stock', 'payments', 'reserveItems', 'shop-a', 'orders-eu', 'pay', 'refund1']

test.each([
  ['stokc', 'stock'],
  ['stok', 'stock'],
  ['stocks', 'stock'],
  ['pya', 'pay'],
  ['stack', 'stock'],
  ['paymnts', 'payments'],
  ['reserve_items', 'reserveItems'],
  ['ReserveItems', 'reserveItems'],
  ['order-eu', 'orders-eu'],
])('%s is a typing error for %s', (name, meant) => {
  expect(nearName(name, known)).toBe(meant)
})

test.each(['shop-b', 'orders-us', 'refund2', 'refund', 'pat', 'stock', 'billing', 'reserve', 'orders'])(
  '%s may be meant',
  (name) => {
    expect(nearName(name, known)).toBeUndefined()
  },
)

import { expect, test } from 'vitest'
import {
  type DeferredCall,
  deferOperation,
  encodePayload,
  maxDeferredInputBytes,
  maxPayloadBytes,
  type Payload,
  participantName,
  type TransactionId,
} from '../src/index.ts'
import {
  callKey,
  decodeDeferredCalls,
  deferredCallKey,
  encodeDeferredCalls,
  transactionOfCall,
  undoKey,
} from '../src/internal.ts'

const input = encodePayload({ order: 7 }, 'an input')
const call = (n: number, more: Partial<DeferredCall> = {}): DeferredCall => ({
  n,
  operation: 'publish',
  input,
  ...more,
})

test('deferred calls arrive as they were', () => {
  const calls = [call(1), call(2, { at: new Date(1_800_000_000_000) }), call(3, { delayMs: 60_000 })]
  const [operation, ...others] = encodeDeferredCalls(calls)
  expect(others).toEqual([])
  expect(operation?.name).toBe(deferOperation)
  expect(decodeDeferredCalls(operation?.args as Payload)).toEqual(calls)
})

test('calls that one payload cannot hold travel in several', () => {
  const large = new Uint8Array(maxDeferredInputBytes).fill(1) as Payload
  const calls = [
    call(1, { input: large }),
    call(2, { input: large }),
    ...Array.from({ length: 200 }, (_, n) => call(n + 3)),
  ]
  const operations = encodeDeferredCalls(calls)
  expect(operations.length).toBeLessThan(6)
  for (const { args } of operations) expect(args.length).toBeLessThanOrEqual(maxPayloadBytes)
  expect(operations.flatMap(({ args }) => decodeDeferredCalls(args))).toEqual(calls)
})

test.each([
  ['no list', { n: 1 }],
  ['no call', []],
  ['a field of a later release', [{ ...call(1), otherwise: [] }]],
  ['a delay of ten years', [call(1, { delayMs: 315_360_000_000 })]],
])('%s is refused', (_, value) => {
  expect(() => decodeDeferredCalls(encodePayload(value, 'a value'))).toThrow('The deferred calls cannot be read')
})

test('the key of a call has its transaction and its number', () => {
  const id = 'main_aaaaaaaaaaaaa_aaaaaaa_shop_oaaaaaaaaaaaaaaaaaaaa' as TransactionId
  expect(callKey(id, 12)).toBe(`${id}.12`)
  expect(transactionOfCall(callKey(id, 12))).toBe(id)
})

test('a call that an operation defers has a unique key of fixed length', () => {
  const id = 'an id' as TransactionId
  const [orders, stock] = [participantName('orders'), participantName('stock')]
  let key = deferredCallKey(id, orders, 1)
  const keys = [callKey(id, 1), deferredCallKey(id, orders, 2), deferredCallKey(id, stock, 1), key]
  for (let n = 0; n < 5; n += 1) {
    key = deferredCallKey(id, key, 1)
    keys.push(key)
  }
  expect(new Set(keys).size).toBe(keys.length)
  expect(key).toHaveLength(deferredCallKey(id, orders, 1).length)
  expect(keys.map(transactionOfCall)).toEqual(keys.map(() => id))
})

test('the calls of a compensation have unique keys, which are the same each time', () => {
  const key = callKey('0-test-main-x' as TransactionId, 1)
  const keys = [undoKey(key, 1), undoKey(key, 2), deferredCallKey(transactionOfCall(key), key, 1)]
  expect(new Set(keys).size).toBe(3)
  expect(undoKey(key, 1)).toBe(keys[0])
  expect(keys.map(transactionOfCall)).toEqual(keys.map(() => transactionOfCall(key)))
})

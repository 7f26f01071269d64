import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { PayloadTooLargeError } from '@verdict/runtime'
import { beforeEach, expect, test } from 'vitest'
import { MemoryBus } from '../src/memory-bus.ts'

let bus: MemoryBus
let received: string[]

const listen = (filter: string, name = filter, queue?: string) =>
  bus.subscribe(filter, ({ subject }) => received.push(`${name} ${subject}`), queue === undefined ? {} : { queue })

beforeEach(() => {
  bus = new MemoryBus()
  received = []
})

test.each([
  ['a.b', 'a.b', true],
  ['a.b', 'a.b.c', false],
  ['a.*', 'a.b', true],
  ['a.*', 'a.b.c', false],
  ['*.b', 'a.c', false],
  ['a.>', 'a.b.c', true],
  ['a.>', 'a', false],
])('a subscription to %s and a message for %s: %j', async (filter, subject, isReceived) => {
  listen(filter)
  bus.publish(subject, new Uint8Array())
  await bus.flush()
  expect(received.length === 1).toBe(isReceived)
})

test('every subscriber receives the published bytes, even if their buffer is reused', async () => {
  const payload = Buffer.from('hello')
  const texts: string[] = []
  for (const _ of [1, 2])
    bus.subscribe('a', (message) => {
      texts.push(Buffer.from(message.payload).toString())
      message.payload.fill(0)
    })
  bus.publish('a', payload)
  payload.fill(0)
  await bus.flush()
  expect(texts).toEqual(['hello', 'hello'])
})

test('every subscriber receives a message, but only one member of each queue group, in turn', async () => {
  listen('a', 'one')
  listen('a', 'two', 'group')
  listen('a', 'three', 'group')
  bus.publish('a', new Uint8Array())
  bus.publish('a', new Uint8Array())
  await bus.flush()
  expect(received.toSorted()).toEqual(['one a', 'one a', 'three a', 'two a'])
})

test('messages arrive later and in order, with their own copy of the bytes', async () => {
  const seen: number[] = []
  bus.subscribe('a', ({ payload }) => {
    seen.push(payload[0] ?? 0)
    payload.fill(0)
  })
  const bytes = Uint8Array.of(1)
  bus.publish('a', bytes)
  bytes[0] = 2
  bus.publish('a', bytes)
  expect(seen).toEqual([])
  await bus.flush()
  expect(seen).toEqual([1, 2])
  expect(bytes[0]).toBe(2)
})

test('no responders are reported only if there is no subscriber', async () => {
  listen('a')
  const noResponders: string[] = []
  for (const subject of ['a', 'b']) {
    bus.publish(subject, new Uint8Array(), { replyTo: 'r', onNoResponders: () => noResponders.push(subject) })
  }
  await bus.flush()
  expect(noResponders).toEqual(['b'])
})

test('an oversized message is refused, and nothing is received after unsubscribe or close', async () => {
  expect(() => bus.publish('a', new Uint8Array(bus.maxPayloadBytes + 1))).toThrow(PayloadTooLargeError)
  listen('a').unsubscribe()
  listen('a', 'closed')
  bus.publish('a', new Uint8Array())
  await bus.close()
  bus.publish('a', new Uint8Array())
  await nextTurn()
  expect(received).toEqual(['closed a'])
  await expect(bus.flush()).rejects.toThrow('closed')
})

test('a handler runs in the context of its subscription, not of the publisher', async () => {
  const local = new AsyncLocalStorage<string>()
  const seen: (string | undefined)[] = []
  local.run('subscriber', () => bus.subscribe('a', () => seen.push(local.getStore())))
  bus.subscribe('a', () => seen.push(local.getStore()))
  local.run('publisher', () => {
    bus.publish('a', new Uint8Array())
    bus.publish('unknown', new Uint8Array(), { replyTo: 'x', onNoResponders: () => seen.push(local.getStore()) })
  })
  await bus.flush()
  expect(seen).toEqual(['subscriber', undefined, 'publisher'])
})

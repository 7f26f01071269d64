import { AsyncLocalStorage } from 'node:async_hooks'
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import type { Bus, BusMessage } from '../src/bus.ts'
import { LocalLink } from '../src/local-link.ts'

function linked() {
  const link = new LocalLink()
  const bus = { maxPayloadBytes: 10, publish: vi.fn() }
  const received: BusMessage[] = []
  return { link, bus, received, publish: link.before(bus as unknown as Bus) }
}

const payload = Uint8Array.of(1)

test('a message for a listener skips the bus, and arrives after its sender has returned', async () => {
  const { link, bus, received, publish } = linked()
  link.listen('inbox.', (message) => void received.push(message))
  publish('inbox.a', payload, { replyTo: 'other' })
  expect(received).toEqual([])
  await setImmediate()
  expect([received, bus.publish.mock.calls]).toEqual([[{ subject: 'inbox.a', payload, replyTo: 'other' }], []])
})

test('other subjects, messages that are too large, and those after the end of a listener go to the bus', async () => {
  const { link, bus, received, publish } = linked()
  const subscription = link.listen('inbox.', (message) => void received.push(message))
  publish('elsewhere', payload)
  publish('inbox.large', new Uint8Array(11))
  publish('inbox.dropped', payload)
  subscription.unsubscribe()
  publish('inbox.late', payload)
  await setImmediate()
  expect([received, bus.publish.mock.calls.map(([subject]) => subject)]).toEqual([
    [],
    ['elsewhere', 'inbox.large', 'inbox.late'],
  ])
})

test('a listener runs outside the asynchronous context of the sender, and of the code that made the link', async () => {
  const storage = new AsyncLocalStorage<string>()
  const { link, publish } = storage.run('start', linked)
  const seen = Promise.withResolvers<string | undefined>()
  link.listen('inbox.', () => seen.resolve(storage.getStore()))
  storage.run('transaction', () => publish('inbox.a', payload))
  expect(await seen.promise).toBeUndefined()
})

test('an endless exchange lets the event loop turn', async () => {
  const { link, publish } = linked()
  let count = 0
  const subscription = link.listen('inbox.', () => {
    if (++count < 100_000) publish('inbox.a', payload)
  })
  publish('inbox.a', payload)
  await setImmediate()
  subscription.unsubscribe()
  expect(count).toBeGreaterThan(1)
  expect(count).toBeLessThan(1_000)
})

test('the link reports that it carries only what has a listener and fits the bus', () => {
  const link = new LocalLink()
  const bus = { maxPayloadBytes: 10 } as Bus
  link.listen('inbox.', () => undefined)
  expect(link.carries(bus, 'inbox.a', 10)).toBe(true)
  expect(link.carries(bus, 'inbox.a', 11)).toBe(false)
  expect(link.carries(bus, 'elsewhere', 10)).toBe(false)
})

import { expect, test } from 'vitest'
import { NoResponders } from '../src/nats/no-responders.ts'

test('a sender learns for two seconds that a subject had no subscriber, and is then forgotten', () => {
  let timeMs = 0
  const waiting = new NoResponders(
    () => () => undefined,
    () => timeMs,
  )
  const callbacks = [{ onNoResponders: () => undefined }]
  const [first, second] = [waiting.expect('inbox', 'a', callbacks), waiting.expect('inbox', 'b', callbacks)]
  timeMs = 2_000
  waiting.expect('inbox', 'c', [])
  expect(waiting.notice(first)).toBe(callbacks)
  timeMs = 2_001
  waiting.expect('inbox', 'd', [])
  expect(waiting.notice(second)).toEqual([])
})

test('a batch is found once, by its own reply subject alone', () => {
  const waiting = new NoResponders(() => () => undefined)
  const callbacks = [{ onNoResponders: () => undefined }]
  const counted = waiting.expect('inbox', 'a', callbacks)
  for (const other of [counted.replace('inbox', 'other'), counted.replace('.', '.0'), 'inbox'])
    expect(waiting.notice(other)).toEqual([])
  expect(waiting.notice(counted)).toBe(callbacks)
  expect(waiting.notice(counted)).toEqual([])
})

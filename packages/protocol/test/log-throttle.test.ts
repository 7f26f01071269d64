import { LogThrottle } from '@verdict/protocol'
import { expect, test } from 'vitest'

const minuteMs = 60_000

test('the first message of each sender is logged, and later the count of all that followed', () => {
  const throttle = new LogThrottle()
  const logged = (sender: string | undefined, atMs: number) => throttle.count(sender, atMs)
  expect(logged('payments', 0)).toBe(1)
  expect(logged('orders', 1)).toBe(1)
  expect(logged(undefined, 1)).toBe(1)
  for (let n = 0; n < 500; n += 1) expect(logged('payments', n)).toBeUndefined()
  expect(logged('payments', 10 * minuteMs)).toBe(501)
  expect(logged('payments', 11 * minuteMs)).toBeUndefined()
})

test('made-up names of senders write no more than a hundred lines', () => {
  const throttle = new LogThrottle()
  const logged = Array.from({ length: 10_000 }, (_, n) => throttle.count(`p${n}`, n)).filter(
    (count) => count !== undefined,
  )
  expect(logged).toHaveLength(101)
  expect(throttle.count('payments', 5 * minuteMs)).toBeUndefined()
  expect(throttle.count('payments', 11 * minuteMs)).toBe(1) // the made-up ones have gone quiet
  expect(throttle.count('orders', 11 * minuteMs)).toBe(1)
})

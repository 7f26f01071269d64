import { LogThrottle } from '@verdict/protocol'
import { expect, test } from 'vitest'

const minuteMs = 60_000

test('the first message of each sender is logged, and later the count of all that followed', () => {
  const complaints = new LogThrottle()
  const told = (sender: string | undefined, atMs: number) => complaints.count(sender, atMs)
  expect(told('payments', 0)).toBe(1)
  expect(told('orders', 1)).toBe(1)
  expect(told(undefined, 1)).toBe(1)
  for (let n = 0; n < 500; n += 1) expect(told('payments', n)).toBeUndefined()
  expect(told('payments', 10 * minuteMs)).toBe(501)
  expect(told('payments', 11 * minuteMs)).toBeUndefined()
})

test('made-up names of senders write no more than a hundred lines', () => {
  const complaints = new LogThrottle()
  const told = Array.from({ length: 10_000 }, (_, n) => complaints.count(`p${n}`, n)).filter(
    (count) => count !== undefined,
  )
  expect(told).toHaveLength(101)
  expect(complaints.count('payments', 5 * minuteMs)).toBeUndefined()
  expect(complaints.count('payments', 11 * minuteMs)).toBe(1) // the made-up ones have gone quiet
  expect(complaints.count('orders', 11 * minuteMs)).toBe(1)
})

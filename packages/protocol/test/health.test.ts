import { maxBudgetMs, maxTextLength, reasonCodes } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { type FailureCause, FailureWindow, historyMs, recentFailures } from '../src/health/failure-window.ts'
import { failureCauseOf } from '../src/health/failures.ts'
import { latencyClasses, latencyClassOf, percentileMs } from '../src/health/latency.ts'

const cause = (code: string, message = 'It failed.'): FailureCause => ({ code, message, retryable: false })

describe('FailureWindow', () => {
  test('reports no cause if nothing has failed', () => {
    const window = new FailureWindow()
    expect(window.read(0)).toEqual({ total: 0, failed: 0 })
    window.add(0, 7)
    expect(window.read(1)).toEqual({ total: 7, failed: 0 })
  })

  test('reports the most frequent cause with its latest message, and the time since the latest failure', () => {
    const window = new FailureWindow()
    window.add(0, 2, cause('disk', 'first'))
    window.add(6_000, 1, cause('disk', 'second'))
    window.add(7_000.3, 2, cause('lock'))
    window.add(8_000, 5)
    const read = window.read(9_000)
    expect(read).toEqual({ total: 10, failed: 5, cause: cause('disk', 'second'), quietMs: 2_000 })
    expect(recentFailures.parse(read)).toEqual(read)
  })

  test('shows the repair of a busy service within 15 s', () => {
    const window = new FailureWindow()
    for (let atMs = 0; atMs < 60_000; atMs += 1_000) window.add(atMs, 100, cause('disk'))
    for (let atMs = 60_000; atMs < 70_000; atMs += 1_000) window.add(atMs, 100)
    expect(window.read(69_999).failed).toBeGreaterThan(0)
    expect(window.read(75_000).failed).toBe(0)
  })

  test('counts rare failures for 15 minutes', () => {
    const window = new FailureWindow()
    for (const minute of [0, 4, 8]) window.add(minute * 60_000, 1, cause('disk'))
    expect(window.read(historyMs)).toMatchObject({ total: 3, failed: 3 })
    expect(window.read(historyMs + 5_000)).toMatchObject({ total: 2, failed: 2 })
    expect(window.read(2 * historyMs)).toEqual({ total: 0, failed: 0 })
  })

  test('takes one success as the repair of a quiet service', () => {
    const window = new FailureWindow()
    window.add(0, 3, cause('disk'))
    window.add(60_000, 1)
    expect(window.read(60_000)).toEqual({ total: 1, failed: 0 })
  })

  test('counts failures with more codes than it distinguishes', () => {
    const window = new FailureWindow()
    for (let number = 0; number < 100; number += 1) window.add(0, 1, cause(`code-${number}`))
    expect(window.read(0)).toMatchObject({ total: 100, failed: 100, cause: cause('code-0') })
  })
})

describe('failureCauseOf', () => {
  const reason = (code: string) => ({ code, message: 'Why.', retryable: true })

  test.each([reasonCodes.operationFailed, reasonCodes.unreachable, reasonCodes.lockTimeout, 'bad-payload'])(
    'takes %s as a failure, unless it has the HTTP status of a refusal',
    (code) => {
      expect(failureCauseOf({ ...reason(code), participant: 'orders' })).toEqual(reason(code))
      expect(failureCauseOf({ ...reason(code), status: 409 })).toBeUndefined()
    },
  )

  test.each(['sold-out', 'constructor', 'expired', 'conflict', reasonCodes.clientAborted, reasonCodes.draining])(
    'takes %s as a normal result',
    (code) => expect(failureCauseOf(reason(code))).toBeUndefined(),
  )

  test('cuts a message that is too long to be sent', () => {
    const long = { ...reason(reasonCodes.unreachable), message: 'x'.repeat(2 * maxTextLength) }
    expect(failureCauseOf(long)?.message).toHaveLength(maxTextLength)
  })
})

describe('a latency histogram', () => {
  const histogramOf = (durations: readonly number[]): number[] =>
    Array.from({ length: latencyClasses }, (_, at) => durations.filter((ms) => latencyClassOf(ms) === at).length)

  test.each([1, 1.5, 37, 1_000, maxBudgetMs])('reports %d ms at most 20 percent too high', (ms) => {
    const reported = percentileMs(histogramOf([ms]), 0.5)
    expect(reported).toBeGreaterThanOrEqual(ms)
    expect(reported).toBeLessThanOrEqual(1.2 * ms)
  })

  test('has a class for every duration', () => {
    expect([-1, 0, Infinity].map(latencyClassOf)).toEqual([0, 0, latencyClasses - 1])
  })

  test('separates the median from the slowest percent, and has neither if it is empty', () => {
    const histogram = histogramOf([...Array.from({ length: 98 }, () => 2), 512, 512])
    expect([0.5, 0.99].map((share) => percentileMs(histogram, share))).toEqual([2, 512])
    expect(percentileMs(histogramOf([]), 0.5)).toBeUndefined()
  })
})

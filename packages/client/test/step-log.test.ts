import { serialize } from 'node:v8'
import { expect, test, vi } from 'vitest'
import { AttemptSeries, maxLogs } from '../src/retries/attempt-series.ts'
import { maxRecordedSteps } from '../src/retries/core/step-log.ts'
import { printValue } from '../src/retries/print-value.ts'

test('printing a value calls none of its code, and gives up if only such code could read it', () => {
  const code = vi.fn()
  class Money {
    readonly #cents = 1
    toJSON(): number {
      code()
      return this.#cents
    }
  }
  const withGetter = Object.defineProperty({}, 'total', { enumerable: true, get: code })
  const proxy = new Proxy({}, { ownKeys: code, get: code })
  expect([new Money(), withGetter, proxy].map((value) => printValue([value]))).toEqual([
    undefined,
    undefined,
    undefined,
  ])
  expect(code).not.toHaveBeenCalled()
})

test('values that differ are printed differently', () => {
  const values = [1, '1', [1], { a: 1 }, { b: 1 }, {}, null, ['a,b'], ['a', 'b'], new Date(5), Buffer.from('1'), 2n]
  expect(new Set(values.map((value) => printValue(value))).size).toBe(values.length)
})

test('a transaction keeps less than 4 MiB, however many attempts read however much', () => {
  const series = new AttemptSeries()
  const large = 'x'.repeat(2_000)
  for (let attempt = 0; attempt < 2 * maxLogs; attempt += 1) {
    const log = series.addLog()
    for (let n = 0; !log.isFull; n += 1) {
      const sent = log.add(`service-${attempt}`, {
        kind: 'read',
        label: 'y'.repeat(60),
        text: `${large} ${n}`,
      })
      log.answer(sent, large)
    }
  }
  expect(series.logs.map(({ steps }) => steps.length)).toEqual(Array(maxLogs).fill(maxRecordedSteps))
  expect(serialize(series.logs).length).toBeLessThan(3 * 1024 * 1024)
})

import { expect, test } from 'vitest'
import { withTimeLimit } from '../src/time-limit.ts'
import { manualClock } from './manual-clock.ts'

function fail(): never {
  throw new Error('failed')
}

test('work that ends in time gives its result, and leaves no timer', async () => {
  const { clock, pending } = manualClock()
  expect(await withTimeLimit(clock, 5, async () => 'done')).toBe('done')
  await expect(withTimeLimit(clock, 5, async () => fail())).rejects.toThrow('failed')
  await expect(withTimeLimit(clock, 5, fail)).rejects.toThrow('failed')
  expect(pending()).toEqual([])
})

test('work that takes too long gives the result of onTimeout', async () => {
  const { clock, fire } = manualClock()
  const hang = () => Promise.withResolvers<never>().promise
  const results = Promise.allSettled(
    [undefined, () => 'late', fail].map((onTimeout) => withTimeLimit(clock, 5, hang, onTimeout)),
  )
  fire()
  expect(await results).toMatchObject([{ value: undefined }, { value: 'late' }, { reason: { message: 'failed' } }])
})

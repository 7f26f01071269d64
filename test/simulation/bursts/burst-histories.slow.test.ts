import { describe, expect, test } from 'vitest'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { waitStates } from '../statement-hooks.ts'
import { runBurstHistory } from './burst-history.ts'
import { ringWithQuietRoutes, styles } from './burst-plan.ts'

describe('transactions without a shared row all commit, although they fill every service', () => {
  test.each(styles)('in a ring of the style %s', async (style) => {
    expect((await runBurstHistory(1, { style })).committed).toBe(48)
    expect((await runBurstHistory(1, { style, given: [['batches', 1]] })).committed).toBe(48)
  })

  test.each(styles)('in a ring of the style %s, with statement hooks', async (style) => {
    expect((await runBurstHistory(1, { style, given: [['hooks', 1]] })).committed).toBe(48)
  })

  test('while branches wait for earlier commits (R38)', async () => {
    const reached: Reached = new Map()
    for (const seed of [1, 2, 3, 4])
      addReached(reached, (await runBurstHistory(seed, { given: [['hooks', 1]] })).reached)
    expect(unreached(reached, waitStates)).toEqual([])
  })

  test.for([
    [8, 8, 8],
    [32, 8, 12],
  ])('with quiet routes and the capacities %i, %i and %i', async (capacities) => {
    const ring = ringWithQuietRoutes(capacities)
    for (const plan of [ring, { ...ring, jitterMs: 30, reorders: true }])
      expect((await runBurstHistory(1, { plan })).committed).toBe(plan.visits.length)
  })

  test('with parallel calls to services that have two instances each', async () => {
    expect((await runBurstHistory(8_800_022)).committed).toBe(192)
  })

  test.each([1, 2, 3, 4, 5, 6])('in the history %i', async (seed) => {
    expect((await runBurstHistory(seed)).committed).toBeGreaterThan(0)
  })
})

// Overload with the statement hooks of production. `HOOKS=1 npm test -- test/simulation/overload` runs all tests so.
import { expect, test } from 'vitest'
import { type Reached, unreached } from '../coverage-report.ts'
import { countWaits, waitStates } from '../statement-hooks.ts'
import { capacity, defaultMix, medianMs, resultsOf, Shop, type Visit } from './shop.ts'

const seeds = Array.from({ length: Number(process.env['OVERLOAD_SEEDS'] ?? 3) }, (_, n) => defaultMix.seed + n)

/** Twice as many orders arrive as the shop can serve, and `stock` applies some outcomes late. */
function overload(shop: Shop): Promise<[orders: Visit[], reviews: Visit[]]> {
  shop.beforeFinish = (service) => (service === 'stock' && shop.random() < 0.1 ? shop.sleep(60) : undefined)
  return Promise.all([
    shop.arrivals(2 * capacity, 8_000, () => shop.order(1_000)),
    shop.arrivals(2, 8_000, () => shop.review()),
  ])
}

test.for(seeds)('the commits go on while branches wait for earlier commits (R38), with the seed %i', async (seed) => {
  const reached: Reached = new Map()
  const mix = { seed, hasHooks: true }
  const [orders, reviews] = await Shop.run(overload, capacity, (simulation) => countWaits(simulation, reached), mix)
  const served = orders.filter(({ sentMs, tookMs, result }) => result === 'ok' && sentMs + tookMs < 8_000)
  expect(served.length).toBeGreaterThan(0.8 * 7 * capacity)
  expect(resultsOf(reviews)).toEqual(['ok'])
  expect(medianMs(reviews)).toBeLessThan(100)
  expect(unreached(reached, waitStates)).not.toContain('R38 call waited')
})

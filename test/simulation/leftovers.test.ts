import { setImmediate } from 'node:timers/promises'
import { queryObjects } from 'node:v8'
import { Simulation } from '@verdict/runtime/simulated'
import { expect, test } from 'vitest'
import { runHttpHistory } from './chains/chain-history.ts'
import { runVisibilityHistory } from './visibility/visibility-history.ts'

test.each([
  ['visibility', runVisibilityHistory],
  ['HTTP', runHttpHistory],
])('a search of %s histories does not keep the earlier ones in memory', async (_, run) => {
  const countAfter = async (...seeds: number[]): Promise<number> => {
    for (const seed of seeds) await run(seed)
    await setImmediate()
    return queryObjects(Simulation, { format: 'count' })
  }
  const before = await countAfter(1)
  expect((await countAfter(2, 3, 4, 5, 6)) - before).toBeLessThan(3)
})

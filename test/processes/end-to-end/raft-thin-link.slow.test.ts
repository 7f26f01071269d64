import { expect, test } from 'vitest'
import { joinOverThinLink } from '../raft/joining.ts'

test('a replica joins over a slow link during writes with one state image, and no store grows by more than the state image', async () => {
  const { stateImages, stateImageBytes, grownBytes } = await joinOverThinLink({
    commands: 5_000,
    load: 50,
    linkBytesPerSecond: 250_000,
    withinMs: 100_000,
  })
  expect(stateImages).toBe(1)
  expect(stateImageBytes).toBeGreaterThan(2_000_000)
  expect(grownBytes).toBeLessThan(stateImageBytes)
})

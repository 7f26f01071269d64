import { expect, test } from 'vitest'
import { joinOverThinLink } from '../raft/joining.ts'

test('a replica joins over a slow link during writes with one snapshot, and no store grows by more than the snapshot', async () => {
  const { snapshots, snapshotBytes, grownBytes } = await joinOverThinLink({
    commands: 5_000,
    load: 50,
    linkBytesPerSecond: 250_000,
    withinMs: 100_000,
  })
  expect(snapshots).toBe(1)
  expect(snapshotBytes).toBeGreaterThan(2_000_000)
  expect(grownBytes).toBeLessThan(snapshotBytes)
})

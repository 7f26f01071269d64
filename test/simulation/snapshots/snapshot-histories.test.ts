import { describe, expect, test } from 'vitest'
import { addReached, type Reached, unknown, unreached } from '../coverage-report.ts'
import { snapshotStates } from './snapshot-coverage.ts'
import { runSnapshotHistory } from './snapshot-history.ts'

const seeds = 40

/**
 * In these histories a callback is aborted, one attempt gets two barriers, and the operator dies between two of its
 * requests.
 */
const rareSeeds = [49, 199, 511_939_922]

describe('snapshots beside writers, under late messages and failing processes', () => {
  test(`show one instant in the histories 1 to ${seeds} and some rare ones, which reach every counted state`, async () => {
    const reached: Reached = new Map()
    const first = Array.from({ length: seeds }, (_, index) => index + 1)
    for (const seed of [...first, ...rareSeeds]) addReached(reached, (await runSnapshotHistory(seed)).reached)
    expect(reached.get('accepted at the first attempt')).toBeGreaterThan(seeds)
    expect(unreached(reached, snapshotStates)).toEqual([])
    expect(unknown(reached, snapshotStates)).toEqual([])
  })

  test('have the same history when a seed is run again', async () => {
    expect(await runSnapshotHistory(7)).toEqual(await runSnapshotHistory(7))
  })
})

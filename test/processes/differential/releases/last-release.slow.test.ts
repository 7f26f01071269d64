import { expect, test } from 'vitest'
import { hasCommit, previousCommit, previousVersion } from '../../../compatibility/data/released-sources.ts'
import { compareWithRelease } from './comparison.ts'
import { Runner } from './runner.ts'

/** Includes the time to pack the release. */
const timeout = 900_000

test.skipIf(!hasCommit(previousCommit))(
  `generated programs that were right on ${previousVersion} are still right`,
  { timeout },
  async () => {
    await using candidate = new Runner('sources', 'postgres')
    await using release = new Runner(previousVersion, 'postgres')
    const range = { library: 'pg', from: 141, seeds: 30, examples: 1 }
    const { counts, failures } = await compareWithRelease({ candidate, release, ...range })
    expect(failures).toEqual([])
    expect(counts.right).toBeGreaterThan(0)
  },
)

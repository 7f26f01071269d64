import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { previousCommit } from '../../../../infra/release/previous/differences.ts'
import { commits, hasCommit } from '../../../compatibility/data/released-sources.ts'
import { compareWithReleases, starts } from './comparison.ts'
import { releases, unpackedRelease } from './packed.ts'
import { Runner } from './runner.ts'

const [last] = releases
const packingMs = 600_000

test('the newest packed release is the previous release', () => {
  expect(commits[last]).toBe(previousCommit)
})

describe.skipIf(!hasCommit(commits[last]))(`generated programs that were right on ${last} are still right`, () => {
  const [candidate, release] = [new Runner('sources', 'postgres'), new Runner(last, 'postgres')]
  beforeAll(() => unpackedRelease(last), packingMs)
  afterAll(() => Promise.all([candidate, release].map((runner) => runner[Symbol.asyncDispose]())))

  test.each(starts)('with --mode %s', async (start) => {
    const range = { library: 'pg', start, from: 141 + 10 * starts.indexOf(start), seeds: 10, examples: 1 }
    const { counts, failures } = await compareWithReleases({ candidate, releases: [release], ...range })
    expect(failures).toEqual([])
    expect(counts.right).toBeGreaterThan(0)
  })
})

// 0.6.0 broke programs of 0.5.0, so it shows whether the seeds find real regressions. If a change to the generator
// moves one out of its range, find new seeds with
// `npm run differential -- --against 0.5.0 --candidate 0.6.0 --library pg`.

import { afterAll, expect, test } from 'vitest'
import { compareWithReleases } from './comparison.ts'
import { Runner } from './runner.ts'

const [candidate, release] = [new Runner('0.6.0', 'postgres'), new Runner('0.5.0', 'postgres')]
afterAll(() => Promise.all([candidate, release].map((runner) => runner[Symbol.asyncDispose]())))

test.each([
  ['ignores an inner READ COMMITTED', 'strict', 61, /^overdraft, .*pool at repeatable-read: \w+\.read-committed\(/],
  ['refuses two SETs in one text', 'service', 51, /^refused, .*two-sets.*\n.*several statements/],
  ['refuses RESET ALL', 'service', 81, /^refused, .*reset-all.*\n.*reset all/i],
  ['refuses query_timeout', 'service', 101, /^refused, .*query-timeout.*\n.*query_timeout/],
  ['refuses a log that is not awaited', 'service', 111, /^refused, .*unawaited-log.*\n.*insert into log/],
] as const)('the seeds find that 0.6.0 %s', async (_, start, from, failure) => {
  const range = { library: 'pg', start, from, seeds: 5, examples: 1 }
  const { failures } = await compareWithReleases({ candidate, releases: [release], ...range })
  expect(failures).toContainEqual(expect.stringMatching(failure))
})

test.each([
  ['serializable', 'documented'],
  ['repeatable-read', 'regressed'],
])('a branch of 0.6.0 that reports %s instead of READ COMMITTED counts as %s', async (level, diagnosis) => {
  const programs = [`local, pool at ${level}: transaction.read-committed(level)`]
  const range = { library: 'pg', start: 'strict', from: 1, seeds: 0, programs, examples: 0 } as const
  const { counts } = await compareWithReleases({ candidate, releases: [release], ...range })
  expect(counts).toEqual({ [diagnosis]: 1 })
})

test('a branch that reports SERIALIZABLE counts as regressed if its data differs too', async () => {
  class WithWrongData extends Runner {
    override async check(request: Parameters<Runner['check']>[0]) {
      const result = await super.check(request)
      return { ...result, detail: (result.detail ?? '').replace(/\]$/, ', step 3 gives 7]') }
    }
  }
  await using wrong = new WithWrongData('0.6.0', 'postgres')
  const programs = ['local, pool at serializable: transaction.read-committed(level read0)']
  const range = { library: 'pg', start: 'strict', from: 1, seeds: 0, programs, examples: 0 } as const
  const { counts } = await compareWithReleases({ candidate: wrong, releases: [release], ...range })
  expect(counts).toEqual({ regressed: 1 })
})

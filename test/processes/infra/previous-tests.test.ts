import { readFileSync } from 'node:fs'
import manifest from 'verdict/package.json' with { type: 'json' }
import { expect, test } from 'vitest'
import { checkResults, findMissingSteps } from '../../../infra/release/previous/check-results.ts'
import { exceptions } from '../../../infra/release/previous/exceptions.ts'

const exception = { subject: 'recipes', file: 'a', titles: ['one'], step: 'List the routes' } as const

test('a test of the previous release may fail only if it is listed, and must fail then', () => {
  const listed = [exception]
  const failed = { file: 'a', title: 'one', state: 'failed' }
  expect(checkResults([failed], listed)).toEqual({ passed: 0, skipped: 1, problems: [] })
  expect(checkResults([{ ...failed, state: 'passed' }], listed).problems).toHaveLength(1)
  expect(checkResults([{ ...failed, state: 'pending' }], []).problems).toHaveLength(1)
  expect(checkResults([failed, { ...failed, file: 'b' }, { ...failed, title: 'two' }], listed).problems).toHaveLength(2)
})

test.each([
  ['a row of this version', '## 2.0.0\n\n| A route | List the routes. |\n', 0],
  ['a row of another version', '## 2.0.0\n\n## 1.0.0\n\n| A route | List the routes. |\n', 1],
  ['a sentence', '## 2.0.0\n\nList the routes.\n', 1],
  ['another step', '## 2.0.0\n\n| A route | Remove it. |\n', 1],
])('an exception needs its step in a row of this version, and the changelog has %s', (_, changelog, missing) => {
  expect(findMissingSteps([exception], changelog, '2.0.0')).toHaveLength(missing)
})

test('the changelog has the step of each exception', () => {
  const changelog = readFileSync(new URL('../../../CHANGELOG.md', import.meta.url), 'utf8')
  expect(findMissingSteps(exceptions, changelog, manifest.version)).toEqual([])
})

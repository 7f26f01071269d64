import { expect, test } from 'vitest'
import type { Catcher, Mutant } from './mutant.ts'
import { type CatchResult, MutantChecker, type Runner } from './mutant-checker.ts'
import type { TestRun } from './vitest-process.ts'

const named: Catcher = { kind: 'test', file: 'a.test.ts', name: 'old' }
const histories: Catcher = { kind: 'histories', simulator: 'simulate.ts', from: 10, count: 5 }

/** Checks a mutant with a runner whose whole file, or simulator, has these results without and with the mutant. */
function check(catcher: Catcher, baseline: Partial<TestRun>, mutated: Partial<TestRun>): Promise<CatchResult> {
  const mutant: Mutant = { fault: 'a fault', package: 'raft', code: 'a', replacement: 'b', caughtBy: [catcher] }
  let current = baseline
  const runner: Runner = {
    async without(_, act) {
      current = mutated
      const result = await act()
      current = baseline
      return result
    },
    async runTests({ titles = [''] }) {
      const { passed = [], failed = [], hasOtherErrors = false, output = '' } = current
      const isChosen = (title: string): boolean => titles.some((end) => title.endsWith(end))
      return { passed: passed.filter(isChosen), failed: failed.filter(isChosen), hasOtherErrors, output }
    },
    runProgram: async () => ({ output: current.output ?? '' }),
  }
  return new MutantChecker([mutant]).check(runner, mutant, catcher)
}

test('a mutant is caught by the test that it names', async () => {
  expect(await check(named, { passed: ['old'] }, { failed: ['old'] })).toEqual({ isCaught: true })
})

test('a mutant whose test was renamed is caught by the file, and the new title is reported', async () => {
  expect(await check(named, { passed: ['new'] }, { failed: ['new'] })).toEqual({
    isCaught: true,
    note: 'NEW TITLE in a.test.ts: "new" replaces "old"',
  })
})

test.each<[string, Partial<TestRun>, Partial<TestRun>]>([
  ['its test passes', { passed: ['old'] }, { passed: ['old'] }],
  ['its test always fails', { failed: ['old'] }, { failed: ['old'] }],
  ['its renamed test always fails', { failed: ['new'] }, { failed: ['new'] }],
  ['no test runs', {}, {}],
  ['the run crashes', { passed: ['old'] }, { hasOtherErrors: true }],
])('a mutant is not caught if %s', async (_, baseline, mutated) => {
  expect(await check(named, baseline, mutated)).toMatchObject({ isCaught: false })
})

test('a mutant that uses an unknown name is outdated', async () => {
  const mutated = { failed: ['old'], output: 'ReferenceError: b is not defined' }
  await expect(check(named, { passed: ['old'] }, mutated)).rejects.toThrow('is outdated')
})

test.each([
  ['by seed 12', true, '1 histories, 0 failed', '3 histories, 1 failed'],
  ['fails without any mutant', false, '1 histories, 1 failed', '3 histories, 1 failed'],
  ['STALE SEEDS', false, '1 histories, 0 failed', '5 histories, 0 failed'],
  ['did not finish', false, '1 histories, 0 failed', 'The program did not end within 180 s.'],
])('only a history that fails through a mutant catches it: %s', async (note, isCaught, baseline, mutated) => {
  const result = await check(histories, { output: baseline }, { output: mutated })
  expect(result).toEqual({ isCaught, note: expect.stringContaining(note) })
})

import assert from 'node:assert/strict'
import { expect, test } from 'vitest'
import { MutantChecker } from './mutant-checker.ts'
import { lists } from './mutant-lists.ts'
import { MutantRunner } from './mutant-runner.ts'

test('a runner finds a renamed test, and carries neither a mutant nor a failure into its next run', async () => {
  const mutant = lists['raft']?.find(({ fault }) => fault === 'two votes in one term')
  const catcher = mutant?.caughtBy.find((one) => one.kind === 'test')
  assert(mutant !== undefined && catcher !== undefined)
  await using runner = await MutantRunner.open()
  const checker = new MutantChecker([])

  expect(await checker.check(runner, mutant, { ...catcher, name: 'a title that no test has' })).toEqual({
    isCaught: true,
    note: expect.stringContaining('NEW TITLE'),
  })
  const code = 'export class StoreError'
  for (const [prefix, note] of [
    ["throw new Error('at load')", 'fails no test'],
    ["process.kill(process.pid, 'SIGKILL')", 'fails no test'],
    ['// harmless', 'is not noticed'],
  ] as const) {
    expect(await checker.check(runner, mutant, catcher)).toMatchObject({ isCaught: true })
    const other = { ...mutant, code, replacement: `${prefix}\n${code}` }
    const result = await checker.check(runner, other, catcher)
    expect(result).toEqual({ isCaught: false, note: expect.stringContaining(note) })
  }
})

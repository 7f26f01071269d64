import { expect, test } from 'vitest'
import type { Finding } from '../check.ts'
import { parse, show } from '../notation.ts'
import type { Program } from '../programs.ts'
import { type Checker, diagnose } from './regressions.ts'

const program = parse('local, pool at read-committed: add0 | read0')
const checker = (find: (program: Program) => Finding): Checker => ({
  version: 'any',
  check: async (given) => ({ finding: find(given) }),
})
const always = (finding: Finding): Checker => checker(() => finding)

test.each(['refused', 'wrong result', 'conflict', 'hang'] as const)(
  '"%s" is a regression if the release was right',
  async (finding) => {
    const release = always('equal')
    expect(await diagnose(program, always(finding), release)).toEqual({ finding, program, release })
  },
)

test('a refusal is no regression if the release had a wrong result', async () => {
  expect(await diagnose(program, always('refused'), always('wrong result'))).toBe('never right')
})

test('a release does not count if it is right for only one order of the strands', async () => {
  const lucky = checker((given) => (show(given).endsWith('read0 | pause add0') ? 'wrong result' : 'equal'))
  expect(await diagnose(program, always('refused'), lucky)).toBe('unsteady')
})

test('a release counts for a query that is not awaited only if it is right every time', async () => {
  const unawaited = parse('callback, pool at read-committed: late.afterCode(note)')
  let runs = 0
  const lucky = checker(() => (++runs > 10 ? 'refused' : 'equal'))
  expect(await diagnose(unawaited, always('refused'), lucky)).toBe('unsteady')
  expect(await diagnose(unawaited, always('refused'), always('equal'))).toMatchObject({ finding: 'refused' })
})

test('a release does not count if its writes survive an abort', async () => {
  const lucky = checker(({ aborts }) => (aborts ? 'trace after an abort' : 'equal'))
  expect(await diagnose(program, always('refused'), lucky)).toBe('unsteady')
})

test('a hang is a regression even if only an abort has hidden the wrong result of the release', async () => {
  const aborting = { ...program, aborts: true }
  const lucky = checker(({ aborts }) => (aborts ? 'aborted' : 'wrong result'))
  expect(await diagnose(aborting, always('hang'), lucky)).toMatchObject({ finding: 'hang' })
  expect(await diagnose(aborting, always('hang'), always('equal'))).toMatchObject({ finding: 'hang' })
})

test('a refusal must repeat to be a regression, but a wrong result need not', async () => {
  const once = (...findings: Finding[]): Checker => checker(() => findings.pop() ?? 'equal')
  expect(await diagnose(program, once('refused'), always('equal'))).toBe('unsteady')
  expect(await diagnose(program, once('wrong result'), always('equal'))).toMatchObject({ finding: 'wrong result' })
})

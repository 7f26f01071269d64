import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { takeOut } from './mutant.ts'
import { lists } from './mutant-lists.ts'
import { divide, groupByFile, selectCatchers } from './mutant-selection.ts'
import { parseMutants } from './mutant-text.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))

const mutants = Object.values(lists).flat()

test.each(mutants)('what is taken out for "$fault" is there', (mutant) => {
  const { whole, mutated } = takeOut(root, mutant)
  expect(mutated).not.toBe(whole)
})

test('each rule of the protocol is taken out', () => {
  const rules = [
    ...['R1', 'R2', 'R3', 'R4', 'R5', 'R6', 'R7', 'R8', 'R9'],
    ...['R10', 'R11', 'R12', 'R13', 'R14', 'R15', 'R16', 'R17'],
    ...['R18', 'R19', 'R20', 'R21', 'R22', 'R29', 'R30', 'R31', 'R32', 'R33', 'R34', 'R35', 'R36', 'R37'],
    'R39',
    ...['C1', 'C2', 'C3', 'C6', 'C7', 'H2', 'H7', 'H11'],
  ]
  expect(mutants.map(({ rule }) => rule)).toEqual(expect.arrayContaining(rules))
})

test('each mutant has a different description', () => {
  const names = mutants.map(({ fault }) => fault)
  expect(names).toEqual([...new Set(names)])
})

test.each(Object.entries(lists))("the list %s has a mutant in CI's sample", (_, list) => {
  expect(list.some(({ isSample }) => isSample)).toBe(true)
})

test('the text of a mutant keeps its indentation and its empty lines', () => {
  const text =
    '# A comment.\n\nraft R1: a fault\n- one\n-\n-   two\n> search small\n> a/b.ts --from 3 --seeds 4 --with c=1\n'
  expect(parseMutants(text, 'the text')).toEqual([
    {
      package: 'raft',
      rule: 'R1',
      fault: 'a fault',
      code: 'one\n\n  two',
      replacement: '',
      isSample: false,
      caughtBy: [
        { kind: 'search', scenario: 'small' },
        { kind: 'histories', simulator: 'a/b.ts', from: 3, count: 4, given: ['c=1'] },
      ],
    },
  ])
})

test.each([
  ['no package', 'a fault\n- one\n> search small'],
  ['a line without a mark', 'raft: a fault\n- one\ntwo\n> search small'],
  ['no catcher', 'raft: a fault\n- one'],
  ['an unknown bias', 'raft: a fault\n- one\n> bias of no search'],
])('a mutant with %s is rejected', (_, text) => {
  expect(() => parseMutants(text, 'the text')).toThrow('in the text cannot be read')
})

test('the test files of each mutant exist', () => {
  const tests = mutants.flatMap(({ caughtBy }) => caughtBy).filter((catcher) => catcher.kind === 'test')
  expect(tests.filter(({ file }) => !existsSync(join(root, file)))).toEqual([])
})

test('the shares contain each mutant once, and keep the mutants of a test file together', () => {
  const shares = divide(mutants, 4)
  expect(shares.flat()).toHaveLength(mutants.length)
  expect(new Set(shares.flat()).size).toBe(mutants.length)
  expect(shares.flatMap(groupByFile)).toHaveLength(groupByFile(mutants).length)
})

test('the runs with and without histories together have every catcher', () => {
  const count = (mode: string): number => selectCatchers(mutants, mode).flatMap(({ caughtBy }) => caughtBy).length
  expect(count('only') + count('none')).toBe(count('all'))
  expect(selectCatchers(mutants, 'needed')).toHaveLength(mutants.length)
})

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { takeOut } from './mutant.ts'
import { lists, sampleOf } from './mutant-lists.ts'
import { divide, groupByFile, selectCatchers } from './mutant-selection.ts'
import { protocolMutants } from './protocol/protocol-mutants.ts'
import { rules } from './protocol/rule.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))

const mutants = Object.values(lists).flat()

test.each(mutants)('what is taken out for "$fault" is there', (mutant) => {
  const { whole, mutated } = takeOut(root, mutant)
  expect(mutated).not.toBe(whole)
})

test('each rule of the protocol is taken out', () => {
  expect(new Set(protocolMutants.map(({ rule }) => rule))).toEqual(new Set(rules))
})

test('each mutant has a different description', () => {
  const names = mutants.map(({ fault }) => fault)
  expect(names).toEqual([...new Set(names)])
})

test.each(Object.entries(lists))(
  'each sample of the list %s has a mutant, and the samples cover the list',
  (_, list) => {
    const samples = Array.from({ length: 128 }, (__, seed) => sampleOf(list, seed))
    expect(samples.filter((sample) => sample.length === 0)).toEqual([])
    expect(new Set(samples.flat()).size).toBe(list.length)
  },
)

test('each mutant has a catcher, and its test files exist', () => {
  expect(mutants.filter(({ caughtBy }) => caughtBy.length === 0)).toEqual([])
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

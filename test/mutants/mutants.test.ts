import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { takeOut } from './mutant.ts'
import { lists } from './mutant-lists.ts'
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

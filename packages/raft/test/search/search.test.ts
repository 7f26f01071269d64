import { expect, test } from 'vitest'
import { paxos } from '../../src/core/paxos/paxos.ts'
import { searchStates } from './search.ts'

test('a leader has all committed entries in every state of a small group on Paxos', () => {
  const found = searchStates(paxos, { candidates: ['n1', 'n2'], commands: 1, maxStates: 25_000 })
  expect(found).toEqual({ states: 11_685, committed: 3, counterexample: undefined })
})

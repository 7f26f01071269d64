import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { breakCycles, type Edge } from '../src/deadlocks/core/cycles.ts'

/** Brute force: edges to nodes without outgoing edges are dropped until nothing changes. Only a cycle leaves some. */
function hasCycle(edges: readonly Edge<number>[]): boolean {
  const kept = edges.filter(({ holder }) => edges.some(({ waiter }) => waiter === holder))
  return kept.length === edges.length ? kept.length > 0 : hasCycle(kept)
}

const graphs = fc.array(fc.record({ waiter: fc.nat(7), holder: fc.nat(7) }), { maxLength: 20, size: 'max' })

test('breakCycles reports only simple cycles of the remaining graph, and leaves no cycle', async () => {
  await fc.assert(
    fc.property(graphs, fc.nat(), (edges, choice) => {
      let left = edges
      breakCycles(edges, (cycle) => {
        const waiters = cycle.map(({ waiter }) => waiter)
        expect(cycle.every((edge) => left.includes(edge))).toBe(true)
        expect(cycle.map(({ holder }) => holder)).toEqual([...waiters.slice(1), waiters[0]])
        expect(new Set(waiters).size).toBe(cycle.length)
        const gone = waiters[choice % waiters.length] ?? expect.unreachable()
        left = left.filter(({ waiter, holder }) => waiter !== gone && holder !== gone)
        return gone
      })
      expect(hasCycle(left)).toBe(false)
    }),
    { numRuns: 1_000 },
  )
})

test('breakCycles follows a chain of 20,000 waits without exhausting the stack', () => {
  const length = 20_000
  const lengths: number[] = []
  const ring = Array.from({ length }, (_, waiter) => ({ waiter, holder: (waiter + 1) % length }))
  breakCycles(ring, (cycle) => lengths.push(cycle.length))
  expect(lengths).toEqual([length])
})

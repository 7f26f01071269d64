import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { countWork, tableOf } from './count-work.ts'
import type { Counts } from './meters.ts'

const file = new URL('recorded.json', import.meta.url)
const advice =
  'If this is intended, run on a quiet machine: RECORD_COUNTS=1 npm test -- --mode slow test/lab/bench/counts'
const maxGrowth = 1.25
/** A count near zero changes by more than a quarter by chance. */
const minAllowance = 0.5
/**
 * Heartbeats and polls depend on time. At a fixed pace, each transfer gets the same share of them on every machine that
 * keeps up.
 */
const paceMs = 30

test('no count of the work of a transfer grows by a quarter over the recorded table', async () => {
  const passes = await countWork('verdict', { warmUp: 200, transfers: 100, meters: ['bytes', 'objects'], paceMs })
  // If the transfers take twice as long as planned, background work can at most double a count.
  const counts = passes.flatMap((pass) =>
    Object.entries(tableOf(pass)).map(([what, count]) => ({ what, count, slowdown: Math.max(1, pass.ms / paceMs) })),
  )
  if (process.env['RECORD_COUNTS'] === '1') {
    const table = Object.fromEntries(counts.map(({ what, count }) => [what, Number(count.toFixed(1))]))
    writeFileSync(file, `${JSON.stringify(table, undefined, 2)}\n`)
    for (const { ms } of passes)
      expect(ms, 'The machine was too busy, so the new table is too high').toBeLessThan(1.2 * paceMs)
  }
  const recorded = JSON.parse(readFileSync(file, 'utf8')) as Counts
  expect(counts.map(({ what }) => what)).toEqual(Object.keys(recorded))
  for (const { what, count, slowdown } of counts) {
    const before = recorded[what] ?? 0
    const limit = slowdown * Math.max(maxGrowth * before, before + minAllowance)
    expect.soft(count, `${what} has grown from ${before}. ${advice}`).toBeLessThan(limit)
    if (before >= 1) expect.soft(count, `${what} was not counted`).toBeGreaterThan(0)
  }
})

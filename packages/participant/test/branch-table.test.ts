import { expect, test } from 'vitest'
import type { BranchRunner } from '../src/instance/branch-runner.ts'
import { BranchTable } from '../src/instance/branch-table.ts'
import { id } from './names.ts'

test('the record of a branch whose prepare has failed has no results of calls', () => {
  const calls = [{ result: { kind: 'value', value: new Uint8Array(200_000) } }]
  const branch = { id, stage: 'rolled-back', started: 1, calls }
  const runner = { id, branch, openedAtMs: 7 } as unknown as BranchRunner
  const table = new BranchTable(10)
  table.add(runner)
  table.retire(runner)
  expect(table.find(id)).toEqual({ branch: { ...branch, calls: [] }, openedAtMs: 7 })
})

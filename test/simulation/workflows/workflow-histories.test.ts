import { expect, test } from 'vitest'
import { addReached, type Reached, unreached } from '../coverage-report.ts'
import { runWorkflowHistory, workflowStates } from './workflow-history.ts'

/** The mutants of workflows cite seeds of this range. */
const seeds = 16

test('R43: each step takes effect once in all its services, with the removal of its row', {
  timeout: 480_000,
}, async () => {
  const reached: Reached = new Map()
  // Any new message changes the history of each seed, so further seeds run while a state is missing.
  for (let seed = 1; seed <= seeds || (seed <= 5 * seeds && unreached(reached, workflowStates).length > 0); seed += 1)
    addReached(reached, (await runWorkflowHistory(seed)).reached)
  expect(unreached(reached, workflowStates)).toEqual([])
})

test('a seed always gives the same history', { timeout: 120_000 }, async () => {
  expect((await runWorkflowHistory(2)).traceHash).toBe((await runWorkflowHistory(2)).traceHash)
})

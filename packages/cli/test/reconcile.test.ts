import { expect, test } from 'vitest'
import { FakeGroup } from './fake-group.ts'

test("reconcile --apply shows the leader's refusal", async () => {
  const journals = { type: 'failure', code: 'malformed-message', message: 'Refused: a reason.' } as const
  const { code, err } = await new FakeGroup({ leader: 'n1', journals }).run('group', 'reconcile', '--apply')
  expect([code, err]).toEqual([1, expect.stringContaining('n1 answered: Refused: a reason.')])
})

import { expect, test } from 'vitest'
import { FakeGroup } from './fake-group.ts'

test.each([
  ['A message cannot be used: at type stands "readJournals". Invalid input', 'The leader runs a release before 0.10'],
  ['Refused: another reason.', 'n1 answered: Refused: another reason.'],
])('reconcile --apply explains the reply %s', async (message, explanation) => {
  const group = new FakeGroup({ leader: 'n1', journals: { type: 'failure', code: 'malformed-message', message } })
  const { code, err } = await group.run('group', 'reconcile', '--apply')
  expect([code, err]).toEqual([1, expect.stringContaining(explanation)])
  expect(err).not.toContain('Invalid input')
})

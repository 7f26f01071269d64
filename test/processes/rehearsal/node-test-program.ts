// A user's tests for `node:test`, of which the last one fails. `node-test.slow.test.ts` runs them.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { afterCommit } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { memoryResource, rehearse, startInProcess } from '@verdict/testing'

const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource({}),
  operations: { reserve: (n: number, { table }) => table.add(`${n}`, 1) },
})
const verdict = await startInProcess({ participants: { stock } })
after(() => verdict.stop())

async function rehearseEvents(when: (send: () => void) => void): Promise<void> {
  const events: number[] = []
  const report = await rehearse({
    reset: () => events.splice(0),
    run: (n) =>
      verdict.client.transaction(async (tx) => {
        await tx.on('stock').reserve(n)
        when(() => events.push(n))
      }),
    check: ({ committed }) =>
      assert.deepEqual(
        events.toSorted((one, other) => one - other),
        committed,
      ),
    settleMs: 0,
  })
  report.assert()
}

void test('an event after the commit', () => rehearseEvents(afterCommit))

void test('an event after the commit, with mock timers', ({ mock }) => {
  mock.timers.enable()
  return rehearseEvents(afterCommit)
})

void test('an event before the commit', () => rehearseEvents((send) => send()))

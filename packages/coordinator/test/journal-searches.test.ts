import type { TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { LeaderHarness, on, settled } from './leader-harness.ts'
import { decision, group, id, inboxToken, instance, otherDigest, owner, p } from './samples.ts'

const once = (n: number): TransactionId => id(n, { mark: 'once' })

function search(harness: LeaderHarness, sought: TransactionId, searchMs = 1_000): number {
  const route = { subject: on.look(group, owner), inbox: on.inbox(owner, inboxToken(1)) }
  return harness.request({ type: 'look', ids: [sought], searchMs }, route)
}

function report(harness: LeaderHarness, found: TransactionId): void {
  harness.sendAs(p, { type: 'commitFound', id: found, digest: otherDigest(found), instance: instance(p) })
}

const searched = (harness: LeaderHarness): TransactionId[] =>
  harness.take('announce').flatMap(({ message }) => message.search ?? [])

test('R9: a search ends with the report for its id, or without an outcome after one second at most', async () => {
  const harness = LeaderHarness.leading()
  const [first, second] = [search(harness, once(1)), search(harness, once(2), 60_000)]
  report(harness, once(1))
  expect(harness.answers(first)).toMatchObject([{ found: [{ outcome: 'committed', onePhase: true }] }])
  await harness.clock.pass(1_000)
  expect(harness.answers(second)).toMatchObject([{ found: [{ kind: 'none' }] }])
  expect(harness.replica.proposed).toEqual([])
})

test('R9: a record that is written during a search takes precedence', () => {
  const harness = LeaderHarness.leading()
  const request = search(harness, once(1))
  harness.replica.record(decision(once(1), 'aborted'))
  report(harness, once(1))
  expect(harness.answers(request)).toMatchObject([{ found: [{ kind: 'recorded', outcome: 'aborted' }] }])
})

test('participants are not queried for a recorded id or a kept id, nor for a client that does not ask for it', () => {
  const harness = LeaderHarness.leading({}, ({ replica }) => replica.record(decision(once(1), 'committed')))
  search(harness, once(1))
  search(harness, id(2, { mark: 'kept' }))
  harness.look([once(3)])
  expect(searched(harness)).toEqual([])
})

test('an owner runs at most 256 searches at a time, and a leader that stops answers none of them', async () => {
  const harness = LeaderHarness.leading()
  for (let n = 0; n < 300; n += 1) {
    search(harness, once(1))
    await harness.clock.pass(1)
  }
  expect(searched(harness)).toHaveLength(256)
  harness.leader.stop()
  await settled()
  await harness.clock.pass(1_000)
  expect(harness.take('looked')).toEqual([])
})

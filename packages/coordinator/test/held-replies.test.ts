import { describe, expect, test } from 'vitest'
import { LeaderHarness, settled } from './leader-harness.ts'
import { calledList, id, instance, p, prepared, q, refused, sealed } from './samples.ts'

const { list, digest } = sealed(id(1), calledList(p, q))

async function decide(over: { holdMs?: number } = { holdMs: 100 }, lastVote = prepared(q)) {
  const harness = LeaderHarness.leading()
  const about = { id: id(1), digest }
  const request = harness.request({
    type: 'commit',
    ...about,
    list,
    leftMs: 10_000,
    wait: 'decided',
    thenApplied: true,
    ...over,
  })
  harness.sendAs(p, { type: 'vote', ...about, vote: prepared(p) })
  harness.sendAs(q, { type: 'vote', ...about, vote: lastVote })
  await settled()
  const acknowledge = (by: typeof p) =>
    harness.sendAs(by, { type: 'ack', ...about, instance: instance(by), applied: 'committed' })
  return { harness, acknowledge, replies: () => harness.answers(request) }
}

describe('a reply that the client lets the leader hold back', () => {
  test('is sent once, when every branch has applied the commit', async () => {
    const { harness, acknowledge, replies } = await decide()
    acknowledge(p)
    await harness.clock.pass(7)
    expect(replies()).toEqual([])
    acknowledge(q)
    await harness.clock.pass(1_000)
    expect(replies()).toMatchObject([{ answer: { kind: 'committed', applied: true, took: { heldMs: 7 } } }])
  })

  test('is sent after holdMs if a branch is slow, and does not say applied', async () => {
    const { harness, acknowledge, replies } = await decide()
    acknowledge(p)
    await harness.clock.pass(100)
    acknowledge(q)
    expect(replies()).toMatchObject([{ answer: { kind: 'committed', applied: false, took: { heldMs: 100 } } }])
  })

  test('is sent when the leader steps down', async () => {
    const { harness, replies } = await decide()
    harness.leader.stop()
    expect(replies()).toMatchObject([{ answer: { kind: 'committed', applied: false } }])
  })

  test('is sent at once for an abort', async () => {
    const { replies } = await decide({ holdMs: 100 }, refused(q))
    expect(replies()).toMatchObject([{ answer: { kind: 'aborted' } }])
  })
})

test('a client that does not ask to wait gets the decision at once', async () => {
  const { replies } = await decide({})
  expect(replies()).toMatchObject([{ answer: { kind: 'committed', applied: false } }])
})

test('a settled entry that is due soon is proposed together with the next decision', async () => {
  const { harness, acknowledge } = await decide()
  acknowledge(p)
  acknowledge(q)
  await harness.clock.pass(60)
  expect(harness.proposals('settled')).toEqual([])
  const reason = { code: 'client-aborted', message: 'Given up.', retryable: true }
  harness.request({ type: 'abort', id: id(2), list, digest: sealed(id(2), list).digest, reason })
  expect(harness.proposals('settled')).toMatchObject([{ ids: [id(1)] }])
})

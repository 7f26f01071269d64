import { ownerName, reasonCodes } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { LeaderHarness, on } from './leader-harness.ts'
import { group, id, inboxToken, p, q } from './samples.ts'

const ops = ownerName('ops')
const end = { how: 'discarded', by: 'alice', because: 'the address is wrong' } as const
const order = { type: 'endCall', participant: p, key: callKey(id(1), 1), end } as const

/** An operator sends the request, with this number if it is repeated. */
function send(harness: LeaderHarness, request?: number): number {
  const inbox = on.inbox(ops, inboxToken(1))
  return harness.request(order, { subject: on.operate(group, ops), inbox, ...(request !== undefined && { request }) })
}

test('R34: an operator ends a deferred call through the leader, which logs that', async () => {
  const harness = LeaderHarness.leading()
  const request = send(harness)
  send(harness, request)
  const [sent, ...others] = harness.take('endCall')
  expect([sent?.subject, others]).toEqual([on.control(group, p), []])
  expect(sent?.message).toEqual({ ...order, passed: { as: ops, n: expect.any(Number) } })
  const answer = { type: 'callEnded', n: sent?.message.passed?.n ?? 0, ended: true } as const
  harness.sendAs(q, answer)
  expect(harness.answers(request)).toEqual([])
  harness.sendAs(p, answer)
  expect(harness.answers(request)).toEqual([answer])
  expect(harness.events).toContainEqual({ kind: 'callEnded', participant: p, key: order.key, as: ops, ...end })
  await harness.clock.pass(1_000)
  expect(harness.take('endCall')).toEqual([])
})

test('R34: an operator whose request was lost sends it again, and learns that no instance is connected', async () => {
  const harness = LeaderHarness.leading()
  const request = send(harness)
  harness.take('endCall')
  await harness.clock.pass(1_000)
  send(harness, request)
  harness.take('endCall')[0]?.options?.onNoResponders?.()
  expect(harness.answers(request)).toMatchObject([{ refused: { code: reasonCodes.unreachable } }])
})

test('R34: a late reply to an earlier leader ends no request, though the clocks of both show the same time', () => {
  const [earlier, later] = [3, 4].map((term) => LeaderHarness.leading({ term })) as [LeaderHarness, LeaderHarness]
  send(earlier)
  const request = send(later)
  const n = earlier.take('endCall')[0]?.message.passed?.n ?? 0
  later.sendAs(p, { type: 'callEnded', n, ended: true })
  expect(later.answers(request)).toEqual([])
})

test('R15: a client that is no operator cannot end a deferred call', () => {
  const harness = LeaderHarness.leading()
  expect(harness.answers(harness.request(order))).toMatchObject([{ type: 'failure' }])
  expect(harness.take('endCall')).toEqual([])
})

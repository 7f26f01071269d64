import { encodePacket, type Vote } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { LeaderHarness, on, settled } from './leader-harness.ts'
import { calledList, group, id, instance, otherDigest, p, prepared, q, s, sealed, token } from './samples.ts'

const list = calledList(p, q)
const { digest } = sealed(id(1), list)

function requestCommit(harness: LeaderHarness): number {
  return harness.request({ type: 'commit', id: id(1), list, digest, leftMs: 2_000, wait: 'decided' })
}

function vote(harness: LeaderHarness, of: typeof p, cast: Vote = prepared(of), under = digest): void {
  harness.sendAs(of, { type: 'vote', id: id(1), digest: under, vote: cast })
}

/** A vote as a participant of another release would send it, or one that was damaged. */
function sendCorrupted(harness: LeaderHarness, of: typeof p, change: (bytes: Uint8Array) => void): void {
  const payload = encodePacket({ request: 0, message: { type: 'vote', id: id(1), digest, vote: prepared(of) } })
  change(payload)
  harness.bus.bring({ subject: on.vote(group, of), payload, replyTo: undefined })
}

const warnings = (harness: LeaderHarness) => harness.events.filter(({ kind }) => kind === 'unusableMessage')

describe('an abort because a vote was unreadable', () => {
  test.each([
    ['of a later version', (bytes: Uint8Array) => bytes.set([2]), 'unsupported-version', false],
    ['damaged on its way', (bytes: Uint8Array) => bytes.set([0xff], bytes.length - 1), 'malformed-message', true],
  ] as const)('names the participant: %s', async (_, change, code, retryable) => {
    const harness = LeaderHarness.leading()
    const request = requestCommit(harness)
    vote(harness, p)
    sendCorrupted(harness, q, change)
    await harness.clock.pass(2_000)
    expect(harness.decided(request)).toMatchObject([
      {
        kind: 'aborted',
        reason: {
          code,
          retryable,
          participant: q,
          message: expect.stringContaining(`${q} answered, and the answer cannot be read`),
        },
      },
    ])
    expect(warnings(harness)).toMatchObject([{ sender: q }])
  })

  test('names the silent participant instead if the vote arrived later', async () => {
    const harness = LeaderHarness.leading()
    const request = requestCommit(harness)
    sendCorrupted(harness, q, (bytes) => bytes.set([2]))
    vote(harness, q)
    await harness.clock.pass(2_000)
    expect(harness.decided(request)).toMatchObject([{ kind: 'aborted', reason: { code: 'budget-spent' } }])
  })
})

describe('an invalid message is reported with its sender, and changes nothing:', () => {
  test.each<[string, (harness: LeaderHarness) => void, string]>([
    ['a vote on another list', (harness) => vote(harness, q, prepared(q), otherDigest(id(1))), q],
    ['a vote of a participant that takes no part', (harness) => vote(harness, s), s],
    ['a vote for another opening', (harness) => vote(harness, q, prepared(q, { token: token(q, 7) })), q],
    ['a message that no participant sends', (harness) => harness.sendAs(q, { type: 'hello' }), q],
  ])('%s', async (_, send, sender) => {
    const harness = LeaderHarness.leading()
    const request = requestCommit(harness)
    send(harness)
    expect(warnings(harness)).toMatchObject([{ sender }])
    for (const one of [p, q]) vote(harness, one)
    await settled()
    expect(harness.decided(request)).toMatchObject([{ kind: 'committed' }])
    expect(warnings(harness)).toHaveLength(1)
  })

  test('an acknowledgement of another list', async () => {
    const harness = LeaderHarness.leading()
    requestCommit(harness)
    for (const one of [p, q]) vote(harness, one)
    await settled()
    harness.sendAs(q, { type: 'ack', id: id(1), digest: otherDigest(id(1)), instance: instance(q), applied: 'aborted' })
    expect(warnings(harness)).toMatchObject([{ sender: q }])
  })
})

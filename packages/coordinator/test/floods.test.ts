import { type BranchList, type Commit, ownerName, reasonCodes } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { type HarnessSettings, LeaderHarness, on, settled } from './leader-harness.ts'
import {
  calledList,
  group,
  id,
  inboxToken,
  instance,
  p,
  participant,
  prepared,
  q,
  s,
  sealed,
  token,
} from './samples.ts'

const list = calledList(p, q)
const flooder = ownerName('importer')
const its = { subject: on.group(group, flooder), inbox: on.inbox(flooder, inboxToken(2)) }
const many = 50

function commit(of: Commit['id'], branches = list): Commit {
  const { digest } = sealed(of, branches)
  return { type: 'commit', id: of, list: branches, digest, leftMs: 10_000, wait: 'decided' }
}

/** One owner requests more than the leader takes; returns the numbers of its requests. */
function flood(harness: LeaderHarness, listOf: (number: number) => BranchList = () => list): readonly number[] {
  return Array.from({ length: many }, (_, number) =>
    harness.request(commit(id(1_000 + number, { by: flooder }), listOf(number)), its),
  )
}

/** Different participants each time, so that none has many votes to cast. */
const strangers = (number: number): BranchList => calledList(participant(`a${number}`), participant(`b${number}`))

/** Another one's transactions go on, one after another, and each is committed. */
async function goesOn(harness: LeaderHarness, count = 10): Promise<void> {
  for (let number = 1; number <= count; number += 1) {
    const request = harness.request(commit(id(number)))
    const { digest } = sealed(id(number), list)
    for (const one of [p, q]) harness.sendAs(one, { type: 'vote', id: id(number), digest, vote: prepared(one) })
    await settled()
    expect(harness.decided(request)).toMatchObject([{ kind: 'committed' }])
  }
}

describe('only a sender with more than its share is refused', () => {
  test.each<[string, HarnessSettings, string, typeof strangers?]>([
    ['of all transactions', { maxUnderway: 5 }, 'importer has 5 transactions in progress'],
    ['of the memory that they take', { maxUnderwayBytes: 4_000 }, 'maxUnderwayBytes: 4000', strangers],
    [
      'of those that wait for one participant',
      { maxAwaitedVotes: 5 },
      'payments has not voted on 5 transactions of importer',
    ],
    ['of the memory that these take', { maxUnderwayBytes: 8_000 }, 'or 2000 bytes'],
  ])('%s', async (_, settings, expectedText, lists) => {
    const harness = LeaderHarness.leading(settings)
    const answers = flood(harness, lists).flatMap((request) => harness.decided(request))
    expect(answers.length).toBeGreaterThan(many / 2)
    for (const answer of answers) {
      expect(answer).toMatchObject({
        kind: 'refused',
        reason: { code: reasonCodes.overloaded, retryable: true, message: expect.stringContaining(expectedText) },
      })
    }
    await goesOn(harness)
  })

  test('a single sender may use the whole capacity', () => {
    const harness = LeaderHarness.leading({ maxUnderway: many })
    expect(flood(harness).flatMap((request) => harness.decided(request))).toEqual([])
    expect(harness.leader.commits.size).toBe(many)
  })
})

test('a participant that inquires about more than can be resumed does not block others', async () => {
  const harness = LeaderHarness.leading({ maxUnderway: 5 })
  const branches = Array.from({ length: many }, (_, number) => {
    const of = id(1_000 + number)
    return { id: of, digest: sealed(of, list).digest, token: token(s) }
  })
  harness.sendAs(s, { type: 'inquiry', instance: instance(s), branches })
  expect(harness.leader.commits.size).toBe(5)
  await goesOn(harness)
})

test('a participant with too many unacknowledged outcomes of one owner still gets prepares for other owners', async () => {
  const harness = LeaderHarness.leading({ maxUnacknowledged: 5 })
  const reason = { code: reasonCodes.clientAborted, message: 'Given up.', retryable: true }
  for (let number = 0; number < 5; number += 1) {
    const of = id(2_000 + number, { by: flooder })
    harness.request({ type: 'abort', id: of, list, digest: sealed(of, list).digest, reason }, its)
  }
  await settled()
  expect(flood(harness).flatMap((request) => harness.decided(request))).toHaveLength(many)
  await goesOn(harness, 2)
})

import { MembershipError, NotLeaderError, type ReplicaId, TransferError } from '@verdict/raft'
import { describe, expect, test } from 'vitest'
import { LeaderHarness, on, replicaId, settled } from './leader-harness.ts'
import { group, owner } from './samples.ts'

const operators = { subject: on.operate(group, owner) }
const joined = 'r4-2abcdef' as ReplicaId
const three = { voters: [replicaId, 'r2', 'r3'] as ReplicaId[], learners: [joined] }

function stageOfThree() {
  const harness = LeaderHarness.leading()
  harness.replica.members = three
  return harness
}

async function ordered(harness: LeaderHarness, change: 'add' | 'promote' | 'remove' | 'lead', replica: string) {
  const request = harness.request({ type: 'reconfigure', change, replica }, operators)
  await settled()
  return harness.answers(request)
}

describe('a change of membership by an operator', () => {
  test('returns the manifest for an added replica', async () => {
    const harness = stageOfThree()
    const [answer] = await ordered(harness, 'add', 'r5-2abcdef')
    expect(harness.replica.changes).toEqual([{ kind: 'addLearner', replica: 'r5-2abcdef' }])
    expect(answer).toMatchObject({
      type: 'reconfigured',
      ...three,
      manifest: { replicas: [replicaId], keptEpochs: 360 },
    })
    expect(harness.events).toContainEqual({ kind: 'reconfigured', change: 'add', replica: 'r5-2abcdef', as: owner })
  })

  test.each([
    ['promote', joined],
    ['remove', 'r2'],
  ] as const)('is carried out for %s', async (change, replica) => {
    const harness = stageOfThree()
    expect(await ordered(harness, change, replica)).toEqual([{ type: 'reconfigured', ...three }])
    expect(harness.replica.changes).toEqual([{ kind: change, replica }])
  })

  test('can transfer leadership', async () => {
    const harness = stageOfThree()
    expect(await ordered(harness, 'lead', 'r2')).toEqual([{ type: 'reconfigured', ...three }])
    expect(harness.replica.transfers).toEqual(['r2'])
  })

  test.each([
    ['add', joined, 'alreadyMember'],
    ['promote', 'r2', 'alreadyVoter'],
    ['remove', 'r9', 'notMember'],
    ['lead', replicaId, undefined],
  ] as const)('is reported as done if %s of %s was applied before', async (change, replica, why) => {
    const harness = stageOfThree()
    harness.replica.refusal = why && new MembershipError(why)
    const [answer] = await ordered(harness, change, replica)
    expect(answer).toMatchObject({ type: 'reconfigured', ...three })
    expect(answer).not.toHaveProperty('refused')
    expect(harness.replica.transfers).toEqual([])
    expect(harness.events.filter(({ kind }) => kind === 'reconfigured')).toEqual([])
  })

  test.each([
    ['add', joined],
    ['promote', 'r2'],
    ['remove', 'r9'],
  ] as const)('is not reported as done before %s of %s is committed', async (change, replica) => {
    const harness = stageOfThree()
    // The log has it from an earlier copy of the command: another leader may not have it.
    harness.replica.refusal = new MembershipError('changeUnderWay')
    expect(await ordered(harness, change, replica)).toEqual([])
    expect(await ordered(harness, 'remove', 'r3')).toMatchObject([
      { refused: { code: 'changeUnderWay', retryable: true } },
    ])
  })

  test('does not repeat a transfer that is in progress', async () => {
    const harness = stageOfThree()
    harness.replica.refusal = new TransferError('underWay')
    expect(await ordered(harness, 'lead', 'r2')).toEqual([])
  })

  test('is accepted only on the subject for operators', async () => {
    const harness = stageOfThree()
    const request = harness.request({ type: 'reconfigure', change: 'remove', replica: 'r2' })
    await settled()
    expect(harness.answers(request)).toMatchObject([{ type: 'failure', code: 'malformed-message' }])
    expect(harness.replica.changes).toEqual([])
  })
})

describe('a change of membership is refused, with the reason,', () => {
  test('if it would give an empty store the id of a replica that may have voted', async () => {
    const harness = stageOfThree()
    harness.replica.members = { voters: ['r2', 'r3'] as ReplicaId[], learners: [] }
    const [answer] = await ordered(harness, 'add', replicaId)
    expect(answer).toMatchObject({ refused: { code: 'used-before', retryable: false } })
    expect(harness.replica.changes).toEqual([])
  })

  test('if that id is still a member, because the member has another store', async () => {
    const harness = stageOfThree()
    expect(await ordered(harness, 'add', replicaId)).toMatchObject([{ refused: { code: 'used-before' } }])
  })

  test('if it would give an eighth replica a vote', async () => {
    const harness = stageOfThree()
    const voters = ['r1', 'r2', 'r3', 'r4', 'r5', 'r6', 'r7'] as ReplicaId[]
    harness.replica.members = { voters, learners: [joined] }
    expect(await ordered(harness, 'promote', joined)).toMatchObject([{ refused: { code: 'too-many-voters' } }])
    expect(harness.replica.changes).toEqual([])
  })

  test.each([
    ['a learner that does not answer', new MembershipError('silent'), true],
    ['the last voter', new MembershipError('lastVoter'), false],
    ['a successor that does not answer', new TransferError('unreachable'), true],
  ])('for %s', async (_, error, retryable) => {
    const harness = stageOfThree()
    harness.replica.refusal = error
    const change = error instanceof TransferError ? 'lead' : 'remove'
    const refused = { code: error.why, message: error.message, retryable }
    expect(await ordered(harness, change, 'r2')).toEqual([{ type: 'reconfigured', ...three, refused }])
  })
})

test.each([
  ['what is so already', 'remove', 'r9', new MembershipError('notMember')],
  ['what the log refuses', 'promote', 'r9', new MembershipError('notLearner')],
  ['an id that was used', 'add', replicaId, undefined],
] as const)(
  'a leader that may be replaced does not report %s before a leadership check',
  async (_, change, replica, error) => {
    const harness = stageOfThree()
    harness.replica.refusal = error
    harness.replica.unconfirmed = true
    const request = harness.request({ type: 'reconfigure', change, replica }, operators)
    await settled()
    expect(harness.answers(request)).toEqual([])
    harness.replica.confirm()
    await settled()
    expect(harness.answers(request)).toHaveLength(1)
  },
)

test('a membership change gets no reply from a leader that lost its leadership, because the next leader may have applied it', async () => {
  const harness = stageOfThree()
  harness.replica.refusal = new NotLeaderError(undefined)
  expect(await ordered(harness, 'remove', 'r2')).toEqual([])
})

test('clients receive as many replicas as they can read, voters first', () => {
  const harness = stageOfThree()
  const learners = ['r5', 'r6', 'r7', 'r8', 'r9'] as ReplicaId[]
  harness.replica.members = { voters: three.voters, learners }
  const request = harness.request({ type: 'hello' }, { subject: on.hello('main' as never, owner) })
  expect(harness.answers(request)).toMatchObject([{ replicas: [...three.voters, ...learners].slice(0, 7) }])
})

import { answerSubject, type Commit, maxBudgetMs, ownerName, reasonCodes, sealList, type Vote } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { defaultSettings } from '../src/core/settings.ts'
import { LeaderHarness, on, replicaId, settled } from './leader-harness.ts'
import {
  calledList,
  decision,
  foreignId,
  group,
  id,
  inboxToken,
  instance,
  oneShot,
  p,
  prepared,
  q,
  readOnly,
  refused,
  s,
  sealed,
  token,
  value,
} from './samples.ts'

const list = calledList(p, q)

function commit(of = id(1), over: Partial<Commit> = {}): Commit {
  const { list: branches, digest } = sealed(of, over.list ?? list)
  return { type: 'commit', id: of, list: branches, digest, leftMs: 10_000, wait: 'decided', ...over }
}

function abort(of = id(1), branches = list) {
  const reason = { code: 'client-aborted', message: 'Given up.', retryable: true }
  return { type: 'abort', id: of, list: branches, digest: sealed(of, branches).digest, reason } as const
}

function vote(of: typeof p, cast: Vote = prepared(of), transaction = id(1), branches = list) {
  return { type: 'vote', id: transaction, digest: sealed(transaction, branches).digest, vote: cast } as const
}

function shots(): Commit {
  const { list: branches, digest, operations } = sealed(id(1), sealList([oneShot(p), oneShot(q)]))
  return { ...commit(), list: branches, digest, ...(operations === undefined ? {} : { operations }) }
}

const committed = { kind: 'committed', applied: false, hazards: [] }

describe('the label of a transaction', () => {
  const about = 'order <b>4711</b>\n'

  test('is shown while votes are collected, stored with the outcome, and returned by a lookup', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit(id(1), { about }))
    harness.request(commit(id(2)))
    expect(harness.leader.commits.list(9)).toMatchObject([{ id: id(1), about }, { id: id(2) }])
    expect(harness.leader.commits.list(9)[1]).not.toHaveProperty('about')
    for (const txn of [id(1), id(2)]) for (const voter of [p, q]) harness.sendAs(voter, vote(voter, undefined, txn))
    await settled()
    harness.look([id(1), id(2)])
    const [looked] = harness.take('looked')
    expect(looked?.message.found).toMatchObject([{ outcome: 'committed', about }, { outcome: 'committed' }])
    expect(looked?.message.found[1]).not.toHaveProperty('about')
  })

  test('is known to the next leader by the repeated request, though an inquiry came first', async () => {
    const harness = LeaderHarness.leading()
    const { digest } = sealed(id(1), list)
    const branches = [{ id: id(1), digest, token: token(p), list }]
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches })
    await settled()
    harness.request(commit(id(1), { about }))
    for (const voter of [p, q]) harness.sendAs(voter, vote(voter))
    await settled()
    expect(harness.proposals('decide')).toMatchObject([{ decision: { about, outcome: 'committed' } }])
  })
})

describe('a commit', () => {
  test('is prepared at each named instance, decided by the log, and reported to its owner and the branches', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(commit())
    const prepares = harness.take('prepare')
    expect(prepares.map(({ subject }) => subject)).toEqual([
      on.controlInstance(group, p, instance(p)),
      on.controlInstance(group, q, instance(q)),
    ])
    expect(prepares[0]?.message).toMatchObject({ list, leftMs: 10_000, term: 3, horizon: 0 })
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    await settled()
    expect(harness.decided(request)).toEqual([committed])
    expect(harness.take('outcome').map(({ message }) => message)).toMatchObject([
      { outcome: 'committed', token: token(p) },
      { outcome: 'committed', token: token(q) },
    ])
    expect(harness.leader.commits.size).toBe(0)
    const [looked] = harness.answers(harness.look([id(1)]))
    expect(looked).toMatchObject({ found: [{ outcome: 'committed', decidedAtMs: Math.round(harness.clock.wallMs()) }] })
  })

  test.each([
    ['whose client waits for the decision alone, lets participants delay their acknowledgements', {}, true],
    ['whose client requests `applied` next, gets them at once', { thenApplied: true }, undefined],
    ['whose client waits until it is applied, gets them at once', { wait: 'applied' }, undefined],
  ] as const)('%s', async (_, over, unhurried) => {
    const harness = LeaderHarness.leading()
    harness.request(commit(id(1), over))
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    await settled()
    expect(harness.take('outcome').map(({ message }) => message.unhurried)).toEqual([unhurried, unhurried])
  })

  test('is answered in the inbox of its sender, under the name of the replica', async () => {
    const harness = LeaderHarness.leading()
    harness.request(abort())
    await settled()
    const inbox = on.inbox(ownerName('checkout'), inboxToken(1))
    const [answer] = harness.take('decided')
    expect(answer?.subject).toBe(answerSubject(inbox, { kind: 'replica', group, replica: replicaId }))
  })

  test('gets no reply before the decision is applied (R1)', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.held = true
    const request = harness.request(commit())
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    await settled()
    expect(harness.decided(request)).toEqual([])
    expect(harness.take('outcome')).toEqual([])
    harness.replica.release()
    await settled()
    expect(harness.decided(request)).toEqual([committed])
  })

  test('sends an abort to no participant before its record exists (R2)', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.held = true
    harness.request(commit())
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q, refused(q)))
    await settled()
    expect(harness.take('outcome')).toEqual([])
    harness.replica.release()
    await settled()
    expect(harness.take('outcome').map(({ message }) => message)).toMatchObject([
      { outcome: 'aborted', token: token(p) },
    ])
  })

  test.each([
    ['aborted', 'committed'],
    ['committed', 'aborted'],
  ] as const)('reports the earlier %s to all, although %s was proposed (R1)', async (standing, proposed) => {
    const harness = LeaderHarness.leading()
    harness.replica.held = true
    const requests = [
      harness.request(commit()),
      harness.request(commit(), { inbox: on.inbox(ownerName('checkout'), inboxToken(2)) }),
    ]
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q, proposed === 'committed' ? prepared(q) : refused(q)))
    harness.replica.record(decision(id(1), standing))
    harness.replica.release()
    await settled()
    expect(harness.proposals('decide')[0]?.decision.outcome).toBe(proposed)
    for (const request of requests) expect(harness.decided(request)).toMatchObject([{ kind: standing }])
    const outcomes = new Set(harness.take('outcome').map(({ message }) => message.outcome))
    expect(outcomes).toEqual(new Set([standing]))
    expect(harness.events).toContainEqual({ kind: 'decided', id: id(1), outcome: standing })
  })

  test('gets the reply expired, and sends no outcome, when the log finds it expired', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(commit())
    harness.replica.space.put('group/horizon', Uint8Array.of(1))
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    await settled()
    expect(harness.decided(request)).toEqual([{ kind: 'expired' }])
    expect(harness.take('outcome')).toEqual([])
  })

  test('aborts when its budget is spent', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(commit(id(1), { leftMs: 3_000 }))
    harness.sendAs(p, vote(p))
    await harness.clock.pass(3_000)
    expect(harness.decided(request)).toMatchObject([{ kind: 'aborted', reason: { code: reasonCodes.budgetSpent } }])
  })

  test('aborts at once with a budget of zero', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(commit(id(1), { leftMs: 0 }))
    await harness.clock.pass(0)
    expect(harness.decided(request)).toMatchObject([{ kind: 'aborted' }])
  })

  test('sends the remaining time in its prepares, even with the largest budget', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit(id(1), { leftMs: maxBudgetMs }))
    await harness.clock.pass(500)
    expect(harness.take('prepare').map(({ message }) => message.leftMs)).toEqual([
      maxBudgetMs,
      maxBudgetMs,
      maxBudgetMs - 500,
      maxBudgetMs - 500,
    ])
  })

  test('is sent to another instance at once if the named one is gone', () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    const [first] = harness.take('prepare')
    expect(first?.options?.replyTo).toBe(on.vote(group, p))
    first?.options?.onNoResponders?.()
    expect(harness.take('prepare').map(({ subject }) => subject)).toEqual([on.control(group, p)])
  })

  test('is answered read-only without a record when all only read (R10)', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(commit())
    harness.sendAs(p, vote(p, readOnly(p)))
    harness.sendAs(q, vote(q, readOnly(q)))
    await settled()
    expect(harness.decided(request)).toEqual([{ kind: 'read-only' }])
    expect(harness.replica.proposed).toEqual([])
    expect(harness.leader.commits.size).toBe(0)
  })

  test('is recorded even if it only read, when it has a kept id (R17)', async () => {
    const harness = LeaderHarness.leading()
    const idempotencyKey = id(1, { mark: 'kept' })
    const request = harness.request(commit(idempotencyKey))
    for (const one of [p, q]) harness.sendAs(one, vote(one, readOnly(one), idempotencyKey))
    await settled()
    expect(harness.decided(request)).toEqual([{ ...committed, applied: true }])
    expect(harness.proposals('decide')).toHaveLength(1)
  })
})

describe('results of a one-shot', () => {
  const voted = (of: typeof p, text?: string) =>
    vote(of, prepared(of, text === undefined ? {} : { results: [value(text)] }), id(1), shots().list)

  test('come in the order of the list, to any client that requests them', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(shots())
    expect(harness.take('prepare').map(({ message }) => message.operations)).toEqual(shots().operations)
    harness.sendAs(q, voted(q, 'second'))
    harness.sendAs(p, voted(p, 'first'))
    await settled()
    const answer = { ...committed, results: [[value('first')], [value('second')]] }
    expect(harness.decided(request)).toEqual([answer])
    expect(harness.decided(harness.request(shots()))).toEqual([answer])
  })

  test('are not lost when the record is read from the store before its proposal resolves', async () => {
    const harness = LeaderHarness.leading({ waveSize: 1 }, ({ replica }) => replica.record(decision(id(9), 'aborted')))
    harness.replica.slow = true
    const request = harness.request(shots())
    harness.sendAs(p, voted(p, 'first'))
    harness.sendAs(q, voted(q, 'second'))
    await harness.clock.pass(defaultSettings.waveMs)
    expect(harness.take('outcome').filter(({ message }) => message.id === id(1))).toHaveLength(2)
    harness.replica.release()
    await settled()
    const answer = { ...committed, results: [[value('first')], [value('second')]] }
    expect(harness.decided(request)).toEqual([answer])
    expect(harness.decided(harness.request(shots()))).toEqual([answer])
  })

  test('are pending when one died with its instance', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(shots())
    harness.sendAs(p, voted(p))
    harness.sendAs(q, voted(q, 'second'))
    await settled()
    expect(harness.decided(request)).toEqual([{ ...committed, results: 'pending' }])
  })

  test('are pending when the bus cannot carry them, and the outcome is still reported', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(shots())
    harness.sendAs(p, voted(p, 'x'.repeat(50_000)))
    harness.sendAs(q, voted(q, 'second'))
    harness.bus.maxPayloadBytes = 20_000
    await settled()
    expect(harness.decided(request)).toEqual([{ ...committed, results: 'pending' }])
    expect(harness.take('outcome')).toHaveLength(2)
  })

  test('are pending when there is no room to hold them', async () => {
    const harness = LeaderHarness.leading({ maxUnderwayBytes: 1 })
    const request = harness.request(shots())
    harness.sendAs(p, voted(p, 'first'))
    harness.sendAs(q, voted(q, 'second'))
    await settled()
    expect(harness.decided(request)).toEqual([{ ...committed, results: 'pending' }])
  })

  test('are pending for a repeated request when too many are retained', async () => {
    const harness = LeaderHarness.leading({ maxResultsHeldBytes: 3 })
    const request = harness.request(shots())
    harness.sendAs(p, voted(p, 'first'))
    harness.sendAs(q, voted(q, 'second'))
    await settled()
    expect(harness.decided(request)).toEqual([{ ...committed, results: [[value('first')], [value('second')]] }])
    expect(harness.decided(harness.request(shots()))).toEqual([{ ...committed, results: 'pending' }])
  })
})

describe('permission to decide (R3, R15)', () => {
  const other = ownerName('reporting')

  test.each([commit(), abort()])('no owner commits or aborts the transaction of another: $type', async (message) => {
    const harness = LeaderHarness.leading()
    const request = harness.request(message, { subject: on.group(group, other), inbox: on.inbox(other, inboxToken(1)) })
    await settled()
    expect(harness.answers(request)).toMatchObject([{ type: 'failure' }])
    expect([harness.leader.commits.size, harness.replica.proposed]).toEqual([0, []])
    expect(harness.take('prepare')).toEqual([])
  })

  test('nothing is decided for another group', async () => {
    const harness = LeaderHarness.leading()
    const foreign = commit(foreignId(1))
    expect(harness.answers(harness.request(foreign))).toMatchObject([{ type: 'failure' }])
    expect(harness.leader.commits.size).toBe(0)
  })

  test.each([
    ['the inbox of another owner', on.inbox(other, inboxToken(1))],
    ['no inbox at all', 'verdict.v1.ctl.main'],
    ['a subject below an inbox', `${on.inbox(ownerName('checkout'), inboxToken(1))}.p.payments`],
    ['an inbox of another installation', 'other.v1.ans.checkout.aaaaaaaaaaaaaaaaaaaa'],
    ['nothing', ''],
  ])('a request with the reply subject %s is neither answered nor processed', async (_, inbox) => {
    const harness = LeaderHarness.leading()
    harness.take('announce')
    harness.request(commit(), { inbox })
    await settled()
    expect(harness.bus.sent).toEqual([])
    expect(harness.leader.commits.size).toBe(0)
    expect(harness.events).toMatchObject([{ kind: 'unusableMessage' }])
  })
})

describe('a one-shot that only read', () => {
  test('is recorded, since it may write when it is executed again (R10)', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(shots())
    for (const one of [p, q]) harness.sendAs(one, vote(one, readOnly(one), id(1), shots().list))
    await settled()
    expect(harness.decided(request)).toMatchObject([{ kind: 'committed', applied: true }])
    expect(harness.proposals('decide')).toHaveLength(1)
  })

  test('is not recorded when all its operations are declared read-only, and its values are returned (R10)', async () => {
    const harness = LeaderHarness.leading()
    const request = harness.request(shots())
    const read = (of: typeof p, text: string) => ({ ...readOnly(of), declared: true, results: [value(text)] })
    harness.sendAs(p, vote(p, read(p, 'first'), id(1), shots().list))
    harness.sendAs(q, vote(q, read(q, 'second'), id(1), shots().list))
    await settled()
    expect(harness.decided(request)).toEqual([{ kind: 'read-only', results: [[value('first')], [value('second')]] }])
    expect(harness.replica.proposed).toEqual([])
  })

  test('is recorded when one of its operations is not declared read-only', async () => {
    const harness = LeaderHarness.leading()
    harness.request(shots())
    harness.sendAs(p, vote(p, { ...readOnly(p), declared: true }, id(1), shots().list))
    harness.sendAs(q, vote(q, readOnly(q), id(1), shots().list))
    await settled()
    expect(harness.proposals('decide')).toHaveLength(1)
  })
})

test('the cost of a commit is reported with its outcome', async () => {
  const harness = LeaderHarness.leading()
  const request = harness.request(commit())
  await harness.clock.pass(5)
  for (const one of [p, q]) harness.sendAs(one, vote(one))
  await settled()
  expect(harness.answers(request)).toMatchObject([{ answer: { took: { messages: 4, votesMs: 5, logMs: 0 } } }])
})

test('the leader refuses commit and abort of a one-phase transaction (R9)', async () => {
  const harness = LeaderHarness.leading()
  const only = calledList(p)
  const requests = [harness.request(commit(id(1), { list: only })), harness.request(abort(id(1), only))]
  await settled()
  for (const request of requests) expect(harness.answers(request)).toMatchObject([{ code: 'malformed-message' }])
  expect(harness.replica.proposed).toEqual([])
  expect(harness.take('prepare')).toEqual([])
})

describe('concurrent requests for one transaction', () => {
  test('a repeated commit joins the pending one, and each request gets one reply', async () => {
    const harness = LeaderHarness.leading()
    const second = { inbox: on.inbox(ownerName('checkout'), inboxToken(2)), request: 70 }
    harness.request(commit(), { request: 50 })
    harness.request(commit(), { request: 50 })
    harness.request(commit(), { request: 51 })
    harness.request(commit(), second)
    expect(harness.take('prepare')).toHaveLength(2)
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    await settled()
    for (const request of [50, 51, 70]) expect(harness.decided(request)).toEqual([committed])
    expect(harness.proposals('decide')).toHaveLength(1)
  })

  test('another list waits, and is answered conflict once there is a record (R4)', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    const other = harness.request(commit(id(1), { list: calledList(p, s) }))
    const otherAbort = harness.request(abort(id(1), calledList(p, s)))
    await settled()
    expect([...harness.decided(other), ...harness.decided(otherAbort)]).toEqual([])
    expect(harness.take('prepare').map(({ message }) => message.list)).toEqual([list, list])
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    await settled()
    const conflict = { kind: 'conflict', recorded: sealed(id(1), list).digest, outcome: 'committed' }
    expect(harness.decided(other)).toEqual([conflict])
    expect(harness.decided(otherAbort)).toEqual([conflict])
  })

  test('only the list that read gets the reply read-only, and another list is processed separately', async () => {
    const harness = LeaderHarness.leading()
    const own = harness.request(commit())
    const others = calledList(p, s)
    const other = harness.request(commit(id(1), { list: others }))
    harness.sendAs(p, vote(p, readOnly(p)))
    harness.sendAs(q, vote(q, readOnly(q)))
    expect(harness.decided(own)).toEqual([{ kind: 'read-only' }])
    expect(harness.decided(other)).toEqual([{ kind: 'pending' }])
    const again = harness.request(commit(id(1), { list: others }))
    for (const one of [p, s]) harness.sendAs(one, vote(one, prepared(one), id(1), others))
    await settled()
    expect(harness.decided(again)).toEqual([committed])
  })

  test('a commit that finds a record is answered from it', async () => {
    const harness = LeaderHarness.leading({}, ({ replica }) => replica.record(decision(id(1), 'aborted')))
    const own = harness.request(commit())
    const other = harness.request(commit(id(1), { list: calledList(p, s) }))
    expect(harness.decided(own)).toMatchObject([{ kind: 'aborted' }])
    expect(harness.decided(other)).toMatchObject([{ kind: 'conflict', outcome: 'aborted' }])
    expect(harness.replica.proposed).toEqual([])
  })

  test('an abort that comes after the vote of all loses against the commit', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.held = true
    harness.request(commit())
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    const request = harness.request(abort())
    harness.replica.release()
    await settled()
    expect(harness.decided(request)).toEqual([committed])
    expect(harness.proposals('decide')).toHaveLength(1)
  })

  test('the requests of a dead client do not block others', async () => {
    const harness = LeaderHarness.leading({ maxWaiters: 3 })
    const requests = [1, 2, 3, 4, 5].map(() => harness.request(commit()))
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    await settled()
    expect(requests.map((request) => harness.decided(request).length)).toEqual([0, 0, 1, 1, 1])
  })
})

describe('limits', () => {
  test('new transactions are refused above the limit, and pending ones continue', async () => {
    const harness = LeaderHarness.leading({ maxUnderway: 1 })
    const first = harness.request(commit())
    const second = harness.request(commit(id(2)))
    const message = expect.stringContaining('maxUnderway: 1,')
    expect(harness.decided(second)).toMatchObject([
      { kind: 'refused', reason: { code: 'overloaded', retryable: true, message } },
    ])
    harness.request(commit())
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    await settled()
    expect(harness.decided(first)).toEqual([committed])
    harness.request(commit(id(2)))
    expect(harness.leader.commits.size).toBe(1)
  })

  test('new transactions are refused above the byte limit, and accepted again when the pending ones end', async () => {
    const harness = LeaderHarness.leading({ maxUnderwayBytes: 200 })
    harness.request(commit())
    for (let repeated = 0; repeated < 3; repeated += 1) harness.request(commit())
    expect(harness.decided(harness.request(commit(id(2))))).toMatchObject([{ kind: 'refused' }])
    harness.request(abort())
    await settled()
    harness.request(commit(id(2)))
    expect(harness.leader.commits.size).toBe(1)
  })

  test('a repeated request is counted once', () => {
    const harness = LeaderHarness.leading({ maxUnderwayBytes: 4_000 })
    for (let repeated = 0; repeated < 40; repeated += 1) harness.request(commit())
    expect(harness.decided(harness.request(commit(id(2))))).toEqual([])
    expect(harness.leader.commits.size).toBe(2)
  })

  test('an epoch that the group has not reached is refused permanently', () => {
    const harness = LeaderHarness.leading()
    expect(harness.decided(harness.request(commit(id(1, { epoch: 2 }))))).toMatchObject([
      { kind: 'refused', reason: { code: reasonCodes.futureEpoch, retryable: false } },
    ])
    expect(harness.leader.commits.size).toBe(0)
  })
})

describe('a proposal that the log rejected', () => {
  test('leaves nothing behind: waiting clients get the reply pending, and a retry works', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.refusal = new Error('The log is overloaded.')
    const first = harness.request(commit())
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    await settled()
    expect(harness.decided(first)).toEqual([{ kind: 'pending' }])
    expect(harness.leader.commits.size).toBe(0)
    expect(harness.take('outcome')).toEqual([])
    harness.replica.refusal = undefined
    const second = harness.request(commit())
    harness.sendAs(p, vote(p))
    harness.sendAs(q, vote(q))
    await settled()
    expect(harness.decided(second)).toEqual([committed])
  })
})

test('a leader that steps down replies pending to waiting clients, and drops the work (R2)', async () => {
  const harness = LeaderHarness.leading()
  const request = harness.request(commit())
  harness.sendAs(p, vote(p))
  harness.leader.stop()
  harness.sendAs(q, vote(q))
  await settled()
  expect(harness.decided(request)).toEqual([{ kind: 'pending' }])
  expect(harness.replica.proposed).toEqual([])
})

test('R10: a late copy of a read-only commit gets the same reply as the first, without prepares or a record', async () => {
  const harness = LeaderHarness.leading()
  const first = harness.request(commit(id(1)))
  const { digest } = sealed(id(1), calledList(p, q))
  for (const one of [p, q]) harness.sendAs(one, { type: 'vote', id: id(1), digest, vote: readOnly(one) })
  expect(harness.decided(first)).toEqual([{ kind: 'read-only' }])
  harness.take('prepare')
  expect(harness.decided(harness.request(commit(id(1))))).toEqual([{ kind: 'read-only' }])
  expect([harness.take('prepare'), harness.replica.proposed]).toEqual([[], []])
})

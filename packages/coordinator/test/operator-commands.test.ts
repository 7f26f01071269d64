import {
  type HazardReport,
  type InquiryAnswer,
  ownerName,
  type TransactionId,
  type TroubleReport,
} from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { recordOf } from '../src/core/machine/records.ts'
import { LeaderHarness, on, settled } from './leader-harness.ts'
import { calledList, decision, foreignId, group, id, instance, p, prepared, q, s, sealed, token } from './samples.ts'

const list = calledList(p, q)
const ops = ownerName('ops')
const abort = { kind: 'abort', by: 'alice', because: 'orders is down for good' } as const
const resolve = { kind: 'resolve', participant: p, by: 'alice', because: 'written again by hand' } as const

function commitOf(harness: LeaderHarness, of: TransactionId = id(1)): number {
  return harness.request({
    type: 'commit',
    id: of,
    list,
    digest: sealed(of, list).digest,
    leftMs: 600_000,
    wait: 'decided',
  })
}

function hazard(kind: HazardReport['kind'] = 'effects-lost', of: TransactionId = id(1)): HazardReport {
  return { type: 'hazard', id: of, digest: sealed(of, list).digest, kind, note: 'gone' }
}

function committing(harness: LeaderHarness): void {
  harness.replica.record(decision(id(1), 'committed'))
}

describe('R16: a forced abort', () => {
  test('of a pending commit is recorded with its author and reason, and sent to owner, operator and participants', async () => {
    const harness = LeaderHarness.leading()
    const request = commitOf(harness)
    const ordered = harness.order(id(1), abort, ops)
    await settled()
    expect(harness.decided(request)).toMatchObject([
      { kind: 'aborted', reason: { code: 'operator-aborted', message: abort.because, retryable: false } },
    ])
    const actor = { kind: 'operator', by: 'alice', as: ops }
    expect(harness.answers(ordered)).toMatchObject([{ done: 'recorded', found: { outcome: 'aborted', actor } }])
    expect(harness.take('outcome').map(({ message }) => message.outcome)).toEqual(['aborted', 'aborted'])
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({ actor, settled: false })
    expect(harness.events).toContainEqual({ kind: 'forced', id: id(1), outcome: 'aborted', by: 'alice', as: ops })
  })

  test('returns the decision that is already being logged', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.held = true
    commitOf(harness)
    const { digest } = sealed(id(1), list)
    for (const one of [p, q]) harness.sendAs(one, { type: 'vote', id: id(1), digest, vote: prepared(one) })
    const ordered = harness.order(id(1), abort)
    harness.replica.release()
    await settled()
    expect(harness.answers(ordered)).toMatchObject([{ found: { outcome: 'committed', actor: { kind: 'owner' } } }])
    expect(harness.proposals('decide')).toHaveLength(1)
  })

  test('of a decided transaction changes nothing, and returns the record', () => {
    const harness = LeaderHarness.leading({}, committing)
    const ordered = harness.order(id(1), abort)
    expect(harness.answers(ordered)).toMatchObject([{ done: 'recorded', found: { outcome: 'committed' } }])
    expect(harness.proposals('decide')).toEqual([])
  })

  test('of a kept id whose commit was not requested prevents any later commit', async () => {
    const harness = LeaderHarness.leading()
    const idempotencyKey = id(1, { mark: 'kept' })
    const ordered = harness.order(idempotencyKey, abort)
    await settled()
    expect(harness.answers(ordered)).toMatchObject([{ done: 'recorded', found: { outcome: 'aborted', settled: true } }])
    const request = commitOf(harness, idempotencyKey)
    expect(harness.decided(request)).toMatchObject([{ kind: 'aborted', reason: { code: 'operator-aborted' } }])
    expect(harness.take('prepare')).toEqual([])
  })

  test('of any other id whose commit was not requested records nothing: its participant alone may have decided it', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.unconfirmed = true
    const ordered = harness.order(id(1), abort)
    await settled()
    expect(harness.answers(ordered)).toEqual([])
    harness.replica.confirm()
    await settled()
    expect(harness.answers(ordered)).toMatchObject([{ done: 'nothing', found: { kind: 'none' } }])
    expect(harness.replica.proposed).toEqual([])
  })

  test('of a resumed transaction, with or without a list, is recorded for the known branch', async () => {
    const harness = LeaderHarness.leading()
    const { digest } = sealed(id(1), list)
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [{ id: id(1), digest, token: token(p) }] })
    harness.order(id(1), abort)
    await settled()
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({
      digest,
      branches: [{ participant: p, vote: 'unknown' }],
      actor: { kind: 'operator' },
    })
  })

  test('of another group’s transaction is refused, and so is a message that is not a command', () => {
    const harness = LeaderHarness.leading()
    expect(harness.answers(harness.order(foreignId(1), abort))).toMatchObject([{ type: 'failure' }])
    const look = harness.request(
      { type: 'look', ids: [id(1)] },
      { subject: on.operate(group, ops), inbox: on.inbox(ops, 'a'.repeat(20) as never) },
    )
    expect(harness.answers(look)).toMatchObject([{ type: 'failure' }])
    expect(harness.replica.proposed).toEqual([])
  })

  test('is accepted only on the subject for operators, not from a client that may commit', () => {
    const harness = LeaderHarness.leading()
    const message = { type: 'operate', id: id(1), order: abort } as const
    expect(harness.answers(harness.request(message))).toMatchObject([{ type: 'failure' }])
    expect(harness.replica.proposed).toEqual([])
  })
})

describe('R16: a resolution', () => {
  test('of a hazard is recorded with its author, reason and time, and settles a transaction that waits for no other participant', async () => {
    const harness = LeaderHarness.leading({}, committing)
    harness.sendAs(q, {
      type: 'ack',
      id: id(1),
      digest: sealed(id(1), list).digest,
      instance: instance(q),
      applied: 'committed',
    })
    harness.sendAs(p, hazard())
    await settled()
    const ordered = harness.order(id(1), resolve, ops)
    await settled()
    const resolved = { by: 'alice', as: ops, because: resolve.because, atMs: expect.any(Number) }
    expect(harness.answers(ordered)).toMatchObject([
      {
        done: 'recorded',
        found: { outcome: 'committed', hazards: [{ participant: p, kind: 'effects-lost', resolved }] },
      },
    ])
    await harness.clock.pass(1_000)
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({ outcome: 'committed', settled: true })
    expect(harness.events).toContainEqual({ kind: 'resolved', id: id(1), participant: p, by: 'alice', as: ops })
  })

  test('of a branch that never acknowledged ends the waiting for it', async () => {
    const harness = LeaderHarness.leading({}, committing)
    harness.sendAs(q, {
      type: 'ack',
      id: id(1),
      digest: sealed(id(1), list).digest,
      instance: instance(q),
      applied: 'committed',
    })
    harness.order(id(1), resolve)
    await harness.clock.pass(1_000)
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({
      settled: true,
      hazards: [{ kind: 'never-acknowledged' }],
    })
    harness.take('outcome')
    await harness.clock.pass(60_000)
    expect(harness.take('outcome')).toEqual([])
  })

  test('is recorded once if it is sent twice, even while the first is being logged', async () => {
    const harness = LeaderHarness.leading({}, committing)
    harness.replica.held = true
    const requests = [harness.order(id(1), resolve), harness.order(id(1), { ...resolve, by: 'bob' })]
    harness.replica.release()
    await settled()
    requests.push(harness.order(id(1), resolve))
    await settled()
    for (const request of requests) {
      expect(harness.answers(request)).toMatchObject([
        { done: 'recorded', found: { hazards: [{ kind: 'never-acknowledged', resolved: { by: 'alice' } }] } },
      ])
    }
  })

  test.each([
    ['a transaction that is not decided', id(2), p],
    ['a participant that is not in it', id(1), s],
  ] as const)('of %s has no effect', async (_, of, participant) => {
    const harness = LeaderHarness.leading({}, committing)
    const ordered = harness.order(of, { ...resolve, participant })
    await settled()
    expect(harness.answers(ordered)).toMatchObject([{ done: 'nothing' }])
    expect(harness.proposals('resolve')).toEqual([])
  })

  test('lets the next leader settle the transaction', async () => {
    const harness = LeaderHarness.leading({}, committing)
    harness.order(id(1), resolve)
    harness.order(id(1), { ...resolve, participant: q })
    await settled()
    harness.leader.stop()
    const next = LeaderHarness.leading({}, undefined, harness.replica)
    expect(next.take('outcome')).toEqual([])
    await next.clock.pass(1_000)
    expect(recordOf(harness.replica.space, id(1))?.settled).toBe(true)
  })
})

describe('R13, R16: a branch in quarantine', () => {
  const report = (kind: TroubleReport['branches'][number]['kind']): TroubleReport => {
    return { type: 'trouble', branches: [{ id: id(1), kind, note: 'another store', ageMs: 5 }] }
  }
  const inquire = async (
    harness: LeaderHarness,
    digest = sealed(id(1), calledList(p)).digest,
  ): Promise<InquiryAnswer['answers']> => {
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [{ id: id(1), digest, token: token(p) }] })
    await settled()
    return harness.take('inquiryAnswer').flatMap(({ message }) => message.answers)
  }

  test('is released by an operator, but only if its participant has reported that it holds it', async () => {
    const harness = LeaderHarness.leading({}, committing)
    harness.sendAs(q, report('quarantined'))
    harness.sendAs(p, report('failing'))
    for (const one of [p, q]) {
      harness.sendAs(one, {
        type: 'ack',
        id: id(1),
        digest: sealed(id(1), list).digest,
        instance: instance(one),
        applied: 'committed',
      })
    }
    await harness.clock.pass(1_000)
    expect(harness.answers(harness.order(id(1), resolve))).toEqual([])
    await settled()
    expect(await inquire(harness)).toMatchObject([{ answer: 'discard' }])
    harness.sendAs(p, report('quarantined'))
    const ordered = harness.order(id(1), resolve)
    await settled()
    expect(harness.answers(ordered)).toMatchObject([{ done: 'released', found: { outcome: 'committed' } }])
    expect(await inquire(harness)).toMatchObject([{ answer: 'released' }])
    expect(await inquire(harness, sealed(id(1), list).digest)).toMatchObject([{ answer: 'committed' }])
    const again = harness.order(id(1), resolve)
    expect(harness.answers(again)).toMatchObject([{ done: 'released' }])
    expect(harness.proposals('release')).toHaveLength(1)
  })
})

describe('R16: a retry', () => {
  test('sends the outcome at once to the awaited participants, and decides nothing', async () => {
    const harness = LeaderHarness.leading({}, committing)
    await harness.clock.pass(20_000)
    harness.take('outcome')
    const ordered = harness.order(id(1), { kind: 'retry' })
    await settled()
    expect(harness.take('outcome')).toHaveLength(2)
    expect(harness.answers(ordered)).toMatchObject([{ done: 'tried', found: { settled: false } }])
    expect(harness.replica.proposed.filter(({ kind }) => kind !== 'advance')).toEqual([])
  })

  test('makes the holders of an unknown transaction inquire at once', async () => {
    const harness = LeaderHarness.leading()
    harness.take('announce')
    const ordered = harness.order(id(1), { kind: 'retry' })
    await settled()
    expect(harness.take('announce')).toHaveLength(1)
    expect(harness.answers(ordered)).toMatchObject([{ done: 'tried', found: { kind: 'none' } }])
  })
})

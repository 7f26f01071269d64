import type { HeldBranch, TransactionId, TroubleReport } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { recordOf } from '../src/core/machine/records.ts'
import { LeaderHarness, ScriptedReplica, settled } from './leader-harness.ts'
import { calledList, decision, foreignId, id, instance, p, prepared, q, s, sealed } from './samples.ts'

const list = calledList(p, q)

function commitOf(harness: LeaderHarness, of: TransactionId): number {
  return harness.request({
    type: 'commit',
    id: of,
    list,
    digest: sealed(of, list).digest,
    leftMs: 10_000,
    wait: 'decided',
  })
}

function voteFor(harness: LeaderHarness, of: TransactionId): void {
  const { digest } = sealed(of, list)
  for (const by of [p, q]) harness.sendAs(by, { type: 'vote', id: of, digest, vote: prepared(by) })
}

/** A replica on which nothing can be read of one transaction. */
function withUnreadableRecord(of: TransactionId): ScriptedReplica & { isRepaired: boolean } {
  const replica = Object.assign(new ScriptedReplica(), { isRepaired: false })
  const get = replica.space.get.bind(replica.space)
  replica.space.get = (key) => {
    if (!replica.isRepaired && key === `record/${of}`) throw new Error('this record cannot be read')
    return get(key)
  }
  return replica
}

const inquired = (number: number): HeldBranch => {
  return { id: id(number), digest: sealed(id(number), list).digest, token: 'a'.repeat(20) as never }
}

const report = (of: TransactionId, kind: TroubleReport['branches'][number]['kind'] = 'failing'): TroubleReport => {
  return { type: 'trouble', branches: [{ id: of, kind, note: 'the disk is full', ageMs: 30_000 }] }
}

describe('R16: a branch that its participant cannot end', () => {
  test('is shown, and an alarm is raised once', async () => {
    const harness = LeaderHarness.leading()
    harness.sendAs(p, report(id(1)))
    await harness.clock.pass(10_000)
    harness.sendAs(p, report(id(1)))
    harness.sendAs(q, report(id(2), 'overdue'))
    expect(harness.leader.stuck.list(9)).toEqual([
      { id: id(1), participant: p, kind: 'failing', note: 'the disk is full', ageMs: 40_000 },
      { id: id(2), participant: q, kind: 'overdue', note: 'the disk is full', ageMs: 30_000 },
    ])
    expect(harness.events.filter(({ kind }) => kind === 'trouble')).toHaveLength(2)
  })

  test('is shown with the cause that was reported last', () => {
    const harness = LeaderHarness.leading()
    const [branch] = report(id(1)).branches
    if (branch === undefined) throw new Error('nothing is reported')
    harness.sendAs(p, { type: 'trouble', branches: [{ ...branch, code: 'disk-full' }] })
    expect(harness.leader.stuck.list(9)).toMatchObject([{ code: 'disk-full', note: 'the disk is full' }])
    harness.sendAs(p, { type: 'trouble', branches: [{ ...branch, note: 'no answer', code: 'unreachable' }] })
    expect(harness.leader.stuck.list(9)).toMatchObject([{ code: 'unreachable', note: 'no answer' }])
  })

  test('is no longer shown once it is not reported any more, or is acknowledged', async () => {
    const harness = LeaderHarness.leading()
    harness.sendAs(p, report(id(1)))
    harness.sendAs(q, report(id(1)))
    harness.sendAs(q, {
      type: 'ack',
      id: id(1),
      digest: sealed(id(1), list).digest,
      instance: instance(q),
      applied: 'committed',
    })
    expect(harness.leader.stuck.list(9)).toMatchObject([{ participant: p }])
    await harness.clock.pass(60_000)
    expect(harness.leader.stuck.list(9)).toEqual([])
    expect(harness.leader.stuck.count('failing')).toBe(0)
  })

  test('is ignored if it belongs to another group, and the oldest is dropped above the limit', () => {
    const harness = LeaderHarness.leading({ maxTroubles: 2 })
    for (const one of [foreignId(1), id(1), id(2), id(3)]) harness.sendAs(p, report(one))
    expect(harness.leader.stuck.list(9).map((trouble) => trouble.id)).toEqual([id(2), id(3)])
  })

  test('is shown for each participant, however many another one reports', () => {
    const harness = LeaderHarness.leading({ maxTroubles: 10 })
    harness.sendAs(q, report(id(100)))
    for (let number = 1; number <= 50; number += 1) harness.sendAs(p, report(id(number)))
    expect(harness.leader.stuck.list(99).map(({ participant }) => participant)).toContain(q)
    harness.sendAs(s, report(id(101), 'overdue'))
    expect(harness.leader.stuck.list(3).map(({ participant }) => participant)).toEqual([q, p, s])
  })
})

describe('R16: a transaction whose handling throws', () => {
  test('affects no other: these commit, it is shown, and paused for a while', async () => {
    const replica = withUnreadableRecord(id(1))
    const harness = LeaderHarness.leading({}, undefined, replica)
    commitOf(harness, id(1))
    const other = commitOf(harness, id(2))
    voteFor(harness, id(2))
    await settled()
    expect(harness.decided(other)).toMatchObject([{ kind: 'committed' }])
    expect(harness.leader.stuck.list(9)).toMatchObject([
      { id: id(1), kind: 'poisoned', note: 'this record cannot be read' },
    ])
    expect(harness.events).toContainEqual({ kind: 'poisoned', id: id(1), error: expect.any(Error) })

    replica.isRepaired = true
    commitOf(harness, id(1))
    expect(harness.take('prepare').filter(({ message }) => message.id === id(1))).toEqual([])
    await harness.clock.pass(30_000)
    const later = commitOf(harness, id(1))
    voteFor(harness, id(1))
    await settled()
    expect(harness.decided(later)).toMatchObject([{ kind: 'committed' }])
  })

  test('while its decision is in the log gets the result all the same', async () => {
    const replica = Object.assign(withUnreadableRecord(id(1)), { isRepaired: true, slow: true })
    const harness = LeaderHarness.leading({}, undefined, replica)
    const request = commitOf(harness, id(1))
    voteFor(harness, id(1))
    replica.isRepaired = false
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [inquired(1)] })
    expect(harness.events).toContainEqual({ kind: 'poisoned', id: id(1), error: expect.any(Error) })
    replica.isRepaired = true
    replica.release()
    await settled()
    expect(harness.decided(request)).toMatchObject([{ kind: 'committed' }])
  })

  test('does not affect other transactions in the same inquiry', () => {
    const harness = LeaderHarness.leading(
      {},
      ({ replica }) => replica.record(decision(id(2), 'aborted')),
      withUnreadableRecord(id(1)),
    )
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [1, 2].map(inquired) })
    expect(harness.take('inquiryAnswer').map(({ message }) => message.answers)).toMatchObject([
      [{ id: id(2), answer: 'aborted' }],
    ])
  })

  test('in a timer is tried again after the pause', async () => {
    const replica = withUnreadableRecord(id(1))
    replica.isRepaired = true
    const harness = LeaderHarness.leading({}, undefined, replica)
    const request = commitOf(harness, id(1))
    const publish = harness.bus.publish.bind(harness.bus)
    let throws = true
    harness.bus.publish = (...args) => {
      if (throws) throw new Error('the bus does not like it')
      publish(...args)
    }
    await harness.clock.pass(600)
    expect(harness.events.filter(({ kind }) => kind === 'poisoned')).toHaveLength(1)
    throws = false
    await harness.clock.pass(29_000)
    expect(harness.take('prepare')).toHaveLength(2)
    await harness.clock.pass(2_000)
    expect(harness.decided(request)).toMatchObject([{ kind: 'aborted', reason: { code: 'budget-spent' } }])
  })

  test('is tried at once when an operator wants it', () => {
    const replica = withUnreadableRecord(id(1))
    const harness = LeaderHarness.leading({}, undefined, replica)
    commitOf(harness, id(1))
    replica.isRepaired = true
    harness.order(id(1), { kind: 'retry' })
    harness.take('prepare')
    commitOf(harness, id(1))
    expect(harness.take('prepare')).toHaveLength(2)
  })
})

test('R16: the oldest unsettled transaction raises an alarm at the age limit, and whenever it has doubled', async () => {
  const harness = LeaderHarness.leading({ alarmAfterMs: 60_000, epochMs: 10_000 }, ({ clock, replica }) => {
    replica.record({ ...decision(id(1), 'committed'), decidedAtMs: Math.round(clock.wallMs()) })
  })
  await harness.clock.pass(300_000)
  const ages = harness.events.flatMap((event) => (event.kind === 'overdue' ? [event.ageMs] : []))
  expect(ages).toEqual([60_000, 120_000, 240_000])
  expect(recordOf(harness.replica.space, id(1))).toMatchObject({ outcome: 'committed', settled: false })
})

import type { Decision, HazardKind, TransactionId } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { isRollbackForced } from '../src/core/machine/forced-rollbacks.ts'
import { epochsForSweeps, hazardous, hazardousCount, isRecordOf, recordOf } from '../src/core/machine/records.ts'
import { hasMoreToDelete } from '../src/core/machine/retention.ts'
import { Log, resolution } from './log.ts'
import { decision, id, otherDigest, owner, p, q, s } from './samples.ts'

const operator = { kind: 'operator', by: 'alice', as: owner } as const

describe('R16: decisions of operators', () => {
  const abortOfAll = (of: TransactionId): Decision => ({
    ...decision(of, 'aborted'),
    digest: otherDigest(of),
    branches: [],
    actor: operator,
  })

  test.each(['committed', 'aborted'] as const)('an abort loses against a record with the outcome %s', (outcome) => {
    const log = new Log()
    const standing = log.decide(decision(id(1), outcome))
    const hash = log.space.hash()
    expect(log.decide({ ...decision(id(1), 'aborted'), actor: operator })).toEqual(standing)
    expect(log.space.hash()).toBe(hash)
  })

  test('an abort that names no branch covers every list, and is settled at once', () => {
    const log = new Log()
    const idempotencyKey = id(1, { mark: 'kept' })
    const applied = log.decide(abortOfAll(idempotencyKey))
    expect(applied).toMatchObject({ kind: 'recorded', record: { outcome: 'aborted', settled: true, actor: operator } })
    const record = recordOf(log.space, idempotencyKey)
    expect(record && isRecordOf(record, decision(idempotencyKey, 'committed').digest)).toBe(true)
    expect(log.decide(decision(idempotencyKey, 'committed'))).toEqual(applied)
  })

  test('an abort without branches needs a kept id, because any other id may be decided without the group', () => {
    expect(new Log().decide(abortOfAll(id(1)))).toMatchObject({ kind: 'malformed' })
  })

  test('a decision without branches is accepted only from an operator, and only as an abort', () => {
    const idempotencyKey = id(1, { mark: 'kept' })
    const byOwner: Decision = { ...abortOfAll(idempotencyKey), actor: { kind: 'owner' } }
    expect(new Log().decide(byOwner)).toMatchObject({ kind: 'malformed' })
    expect(new Log().decide({ ...abortOfAll(idempotencyKey), outcome: 'committed' })).toMatchObject({
      kind: 'malformed',
    })
  })

  test('a resolution ends the alarm and lets the record settle, and leaves the outcome as it is', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    log.hazard(id(1), 'effects-lost')
    log.hazard(id(1), 'effects-lost', q)
    expect(log.resolve(id(1))).toMatchObject({
      record: {
        outcome: 'committed',
        settled: false,
        hazards: [{ participant: p, resolved: resolution }, { participant: q }],
      },
    })
    log.apply({ kind: 'settled', ids: [id(1)] })
    expect(log.unsettledIds()).toEqual([id(1)])
    expect(hazardous(log.space, 9).map((record) => record.id)).toEqual([id(1)])
    log.resolve(id(1), q)
    expect(hazardousCount(log.space, 9)).toBe(0)
    log.apply({ kind: 'settled', ids: [id(1)] })
    expect(log.unsettledIds()).toEqual([])
  })

  test('the first resolution of a hazard stands; the same report again is no new alarm, another one is', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    log.hazard(id(1), 'effects-lost')
    log.resolve(id(1))
    const hash = log.space.hash()
    log.resolve(id(1), p, 'bob')
    log.hazard(id(1), 'effects-lost')
    expect(log.space.hash()).toBe(hash)
    log.hazard(id(1), 'committed-met-aborted')
    expect(hazardousCount(log.space, 9)).toBe(1)
  })

  test('a branch that never acknowledged becomes a resolved hazard', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    const hazards = [{ participant: p, kind: 'never-acknowledged', resolved: resolution }]
    expect(log.resolve(id(1))).toMatchObject({ record: { outcome: 'committed', settled: false, hazards } })
    expect(hazardousCount(log.space, 9)).toBe(0)
  })

  test.each([
    ['a settled transaction', id(1), p],
    ['a branch that is not listed', id(2), s],
    ['a transaction that is not decided', id(3), p],
  ] as const)('there is nothing to resolve for %s', (_, of, participant) => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    log.apply({ kind: 'settled', ids: [id(1)] })
    log.decide(decision(id(2), 'committed'))
    const hash = log.space.hash()
    log.resolve(of, participant)
    expect(log.space.hash()).toBe(hash)
  })

  test('a quarantined branch is released only if no outcome can follow (R13)', () => {
    const log = new Log()
    const release = { kind: 'release', id: id(1), participant: p, resolution } as const
    expect(log.apply(release)).toEqual({ kind: 'done' })
    expect(isRollbackForced(log.space, id(1), p)).toBe(false)
    log.advance(1)
    expect(log.apply(release)).toEqual({ kind: 'released' })
    expect([isRollbackForced(log.space, id(1), p), isRollbackForced(log.space, id(1), q)]).toEqual([true, false])
  })

  test('a release is retained as long as the records of its epoch, and deleted with them (R11)', () => {
    const log = new Log()
    log.advance(1)
    log.apply({ kind: 'release', id: id(1), participant: p, resolution })
    const retainedFor = Array.from({ length: 4 }, () => {
      log.advance(3)
      return isRollbackForced(log.space, id(1), p)
    })
    expect(retainedFor).toEqual([true, true, false, false])
    expect([log.space.list('released/', 9), log.space.list('releases/', 9)]).toEqual([[], []])
    expect(hasMoreToDelete(log.space)).toBe(false)
  })

  test('a record whose hazards are all resolved is deleted once it is settled and the branch has ended (R11)', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    log.hazard(id(1), 'effects-lost')
    log.apply({ kind: 'settled', ids: [id(1)] })
    log.advance(1)
    expect(recordOf(log.space, id(1))).toBeDefined()
    log.resolve(id(1))
    log.advance(1)
    expect(recordOf(log.space, id(1))).toMatchObject({ settled: false })
    log.apply({ kind: 'settled', ids: [id(1)] })
    expect(hasMoreToDelete(log.space)).toBe(false)
    log.apply({ kind: 'ended', id: id(1), participant: p })
    expect(log.apply({ kind: 'forget' })).toEqual({ kind: 'forgotten', ids: [id(1)] })
  })

  test('a resolution that names hazards resolves no other one, and the wait for a branch only if it has none', () => {
    const log = new Log()
    log.decide(decision(id(1), 'committed'))
    log.hazard(id(1), 'effects-lost')
    const named = (...kinds: HazardKind[]) =>
      log.apply({ kind: 'resolve', id: id(1), participant: p, resolution, kinds })
    const hash = log.space.hash()
    named('other-branch-prepared')
    named('never-acknowledged')
    expect(log.space.hash()).toBe(hash)
    named('effects-lost')
    log.hazard(id(1), 'other-branch-prepared')
    named('effects-lost')
    expect(hazardousCount(log.space, 9)).toBe(1)
  })

  test.each([
    ['committed', false],
    ['aborted', true],
  ] as const)(
    'a branch without an acknowledgement may still be prepared: with the outcome %s, its record is deleted: %s',
    (outcome, is) => {
      const log = new Log()
      log.decide(decision(id(1), outcome))
      log.resolve(id(1))
      log.apply({ kind: 'settled', ids: [id(1)] })
      for (let times = 0; times <= epochsForSweeps; times += 1) log.advance(1)
      expect(recordOf(log.space, id(1)) === undefined).toBe(is)
    },
  )
})

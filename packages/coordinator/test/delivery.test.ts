import type { DecisionRecord, InstanceId, ParticipantName } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import {
  advanceDelivery,
  type Delivery,
  type DeliveryEffect,
  deliveryWakeAtMs,
  newDelivery,
} from '../src/core/delivery.ts'
import { calledList, decision, id, instance, otherDigest, owner, p, q, s, token, value } from './samples.ts'

const timing = { resendMs: 500, maxResendMs: 5_000, hazardResendMs: 60_000 }
const list = calledList(p, q, s)

function record(
  outcome: DecisionRecord['outcome'],
  votes: readonly DecisionRecord['branches'][number]['vote'][],
): DecisionRecord {
  const base = decision(id(1), outcome, list)
  const branches = base.branches.map((branch, position) => ({ ...branch, vote: votes[position] ?? 'unknown' }))
  return { ...base, branches, settled: false, hazards: [] }
}

const committed = record('committed', ['prepared', 'read-only', 'prepared'])

const again = (participant: ParticipantName, at: InstanceId | undefined): DeliveryEffect => ({
  kind: 'sendOutcome',
  participant,
  instance: at,
  token: token(participant),
  first: false,
})

const recipientDone = (participant: ParticipantName, wasSent = true): DeliveryEffect => ({
  kind: 'recipientDone',
  participant,
  wasSent,
})

function wake(delivery: Delivery, nowMs: number, heldBack: readonly ParticipantName[] = []): DeliveryEffect[] {
  return advanceDelivery(delivery, { kind: 'timer', heldBack }, nowMs, timing)
}

function acknowledge(delivery: Delivery, participant: ParticipantName, over: object = {}): DeliveryEffect[] {
  const { digest, outcome } = delivery.record
  const event = { kind: 'acknowledged', participant, digest, applied: outcome, results: undefined, ...over } as const
  return advanceDelivery(delivery, event, 0, timing)
}

describe('R8: the recipients of an outcome', () => {
  test.each([
    ['committed', ['prepared', 'read-only', 'prepared'], [p, s]],
    ['aborted', ['prepared', 'refused', 'unknown'], [p, s]],
    ['aborted', ['refused', 'refused', 'read-only'], []],
  ] as const)('%s with the votes %o', (outcome, votes, recipients) => {
    const effects = wake(newDelivery(record(outcome, votes)), 0)
    expect(effects.flatMap((effect) => (effect.kind === 'sendOutcome' ? [effect.participant] : []))).toEqual(recipients)
  })

  test('the instance that voted comes first, then any instance and that one alternate, with growing pauses', () => {
    const delivery = newDelivery(committed)
    wake(delivery, 0)
    acknowledge(delivery, s)
    const rounds: unknown[] = []
    for (let round = 0; round < 5; round += 1) {
      const atMs = deliveryWakeAtMs(delivery) ?? 0
      rounds.push([atMs, ...wake(delivery, atMs)])
    }
    expect(rounds).toEqual([
      [500, again(p, undefined)],
      [1_500, again(p, instance(p))],
      [3_500, again(p, undefined)],
      [7_500, again(p, instance(p))],
      [12_500, again(p, undefined)],
    ])
  })

  test('the outcome goes to any instance at once if the one that voted is not connected', () => {
    const delivery = newDelivery(committed)
    const gone = { kind: 'unreachable', participant: p, instance: instance(p) } as const
    expect(advanceDelivery(delivery, gone, 0, timing)).toEqual([])
    wake(delivery, 0)
    expect(advanceDelivery(delivery, gone, 0, timing)).toEqual([again(p, undefined)])
    expect(advanceDelivery(delivery, gone, 0, timing)).toEqual([])
    wake(delivery, 5_000)
    expect(advanceDelivery(delivery, gone, 5_000, timing)).toEqual([again(p, undefined)])
    acknowledge(delivery, p)
    expect(advanceDelivery(delivery, gone, 5_000, timing)).toEqual([])
  })
})

describe('a delivery from the store', () => {
  test('is sent only to participants that have not acknowledged, with long pauses', () => {
    const delivery = newDelivery(committed, { waitingFor: [s], patient: true })
    expect(wake(delivery, 0)).toEqual([{ ...again(s, instance(s)), first: true }])
    expect(deliveryWakeAtMs(delivery)).toBe(timing.maxResendMs)
    expect(acknowledge(delivery, s)).toEqual([recipientDone(s), { kind: 'settled' }])
  })

  test('skips participants that are held back, until the longest pause is over', () => {
    const delivery = newDelivery(committed)
    expect(wake(delivery, 0, [p])).toEqual([{ ...again(s, instance(s)), first: true }])
    expect(acknowledge(delivery, s)).toEqual([recipientDone(s)])
    expect(deliveryWakeAtMs(delivery)).toBe(timing.maxResendMs)
    expect(wake(delivery, timing.maxResendMs)).toEqual([{ ...again(p, instance(p)), first: true }])
  })

  test('accepts an acknowledgement of an outcome that an earlier leader sent', () => {
    const delivery = newDelivery(committed)
    wake(delivery, 0, [p])
    expect(acknowledge(delivery, p)).toEqual([recipientDone(p, false)])
  })
})

describe('acknowledgements', () => {
  test('settle the transaction once, when the last recipient has acknowledged', () => {
    const delivery = newDelivery(committed)
    wake(delivery, 0)
    expect(acknowledge(delivery, p)).toEqual([recipientDone(p)])
    expect(acknowledge(delivery, p)).toEqual([])
    expect(acknowledge(delivery, s)).toEqual([recipientDone(s), { kind: 'settled' }])
    expect(acknowledge(delivery, s)).toEqual([])
    expect(deliveryWakeAtMs(delivery)).toBeUndefined()
    expect(wake(delivery, 99_999)).toEqual([])
  })

  test.each([
    ['of another list', p, { digest: otherDigest(id(2)) }],
    ['of the other outcome', p, { applied: 'aborted' }],
    ['of a branch that only read', q, {}],
  ] as const)('%s are ignored', (_, participant, over) => {
    const delivery = newDelivery(committed)
    wake(delivery, 0)
    acknowledge(delivery, s)
    expect(acknowledge(delivery, participant, over)).toEqual([])
    expect(deliveryWakeAtMs(delivery)).toBe(500)
  })

  test('bring results that the vote did not, and never replace those of the vote', () => {
    const delivery = newDelivery(committed)
    delivery.results = [undefined, undefined, [value('vote')]]
    wake(delivery, 0)
    acknowledge(delivery, p, { results: [value('late')] })
    acknowledge(delivery, s, { results: [value('other')] })
    expect(delivery.results).toEqual([[value('late')], undefined, [value('vote')]])
  })
})

describe('R7: a branch that holds only locks', () => {
  const guarded: DecisionRecord = {
    ...committed,
    branches: committed.branches.map((branch) => (branch.participant === p ? { ...branch, locksOnly: true } : branch)),
  }
  const sentTo = (effects: readonly DeliveryEffect[]): readonly ParticipantName[] =>
    effects.flatMap((effect) => (effect.kind === 'sendOutcome' ? [effect.participant] : []))

  test('receives the commit once the branches with changes have acknowledged', () => {
    const delivery = newDelivery(guarded)
    expect(sentTo(wake(delivery, 0))).toEqual([s])
    expect(sentTo(acknowledge(delivery, s))).toEqual([p])
    expect(acknowledge(delivery, p)).toEqual([recipientDone(p), { kind: 'settled' }])
  })

  test('does not receive a commit that it has acknowledged after its own inquiry', () => {
    const delivery = newDelivery(guarded)
    wake(delivery, 0)
    expect(sentTo(acknowledge(delivery, p))).toEqual([])
    expect(acknowledge(delivery, s)).toEqual([recipientDone(s), { kind: 'settled' }])
  })

  test('waits only until the outcome is resent to a silent participant', () => {
    const delivery = newDelivery(guarded)
    wake(delivery, 0)
    expect(sentTo(wake(delivery, 4_999))).toEqual([s])
    expect(sentTo(wake(delivery, 5_000))).toContain(p)
  })

  test('does not wait for a participant with a hazard, nor for an abort', () => {
    const delivery = newDelivery({ ...guarded, hazards: [{ participant: s, kind: 'effects-lost', note: 'gone' }] })
    expect(sentTo(wake(delivery, 0))).toEqual([p, s])
    expect(sentTo(wake(newDelivery({ ...guarded, outcome: 'aborted' }), 0))).toEqual([p, s])
  })
})

describe('R16: hazards and their resolutions', () => {
  const resolved = { by: 'alice', as: owner, because: 'repaired', atMs: 1 }
  const lost = { participant: p, kind: 'effects-lost', note: 'gone' } as const
  const marked = (delivery: Delivery, hazards: DecisionRecord['hazards']): DeliveryEffect[] =>
    advanceDelivery(delivery, { kind: 'hazardsChanged', record: { ...committed, hazards } }, 0, timing)

  test('a participant that cannot apply an outcome gets it seldom: it waits for a person', () => {
    const delivery = newDelivery(committed)
    wake(delivery, 0)
    acknowledge(delivery, s)
    expect(marked(delivery, [lost])).toEqual([])
    expect(wake(delivery, 500)).toEqual([again(p, undefined)])
    expect(deliveryWakeAtMs(delivery)).toBe(60_500)
  })

  test('a resolved branch is waited for no longer', () => {
    const delivery = newDelivery(committed)
    wake(delivery, 0)
    acknowledge(delivery, s)
    marked(delivery, [lost])
    expect(marked(delivery, [{ ...lost, resolved }])).toEqual([recipientDone(p), { kind: 'settled' }])
    expect(marked(delivery, [{ ...lost, resolved }])).toEqual([])
    expect(deliveryWakeAtMs(delivery)).toBeUndefined()
  })

  test('a leader that finds all hazards resolved settles the transaction without sending the outcome', () => {
    const hazards = [p, s].map((participant) => ({ ...lost, participant, resolved }))
    const delivery = newDelivery({ ...committed, hazards })
    expect(wake(delivery, 0)).toEqual([{ kind: 'settled' }])
    expect(wake(delivery, 0)).toEqual([])
  })

  test('a retry by an operator sends the outcome at once, even during a pause', () => {
    const delivery = newDelivery(committed)
    wake(delivery, 0)
    acknowledge(delivery, p)
    expect(advanceDelivery(delivery, { kind: 'resendRequested' }, 1, timing)).toEqual([again(s, undefined)])
  })
})

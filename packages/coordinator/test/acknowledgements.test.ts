import type { Ack, HazardKind, HazardReport, ParticipantName } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { firstFormat } from '../src/core/machine/format.ts'
import { recordOf } from '../src/core/machine/records.ts'
import { defaultSettings } from '../src/core/settings.ts'
import { type HarnessSettings, LeaderHarness, settled } from './leader-harness.ts'
import { calledList, decision, id, instance, p, q, s, sealed, token } from './samples.ts'

const { digest } = sealed(id(1), calledList(p, q))
const resolve = { kind: 'resolve', participant: p, by: 'alice', because: 'written again by hand' } as const

function ack(of: ParticipantName, applied: Ack['applied']): Ack {
  return { type: 'ack', id: id(1), digest, instance: instance(of), applied }
}

function hazard(kind: HazardReport['kind']): HazardReport {
  return { type: 'hazard', id: id(1), digest, kind, note: 'seen' }
}

/** A leader that finds the transaction decided. */
function decided(outcome: 'committed' | 'aborted', settings: HarnessSettings = {}): LeaderHarness {
  const begin = (harness: LeaderHarness): void => harness.replica.record(decision(id(1), outcome))
  return LeaderHarness.leading(settings, begin)
}

const record = ({ replica }: LeaderHarness) => recordOf(replica.space, id(1))
const hazards = (harness: LeaderHarness): (readonly [ParticipantName, HazardKind, boolean])[] =>
  (record(harness)?.hazards ?? []).map(({ participant, kind, resolved }) => [participant, kind, resolved === undefined])

/** All have acknowledged, and that is in the log. */
async function acknowledgeAll(harness: LeaderHarness, applied: Ack['applied']): Promise<void> {
  for (const one of [p, q]) harness.sendAs(one, ack(one, applied))
  await harness.clock.pass(defaultSettings.settleDelayMs)
  expect(record(harness)).toMatchObject({ settled: true })
}

describe('R8, R16: a participant that did the opposite of the outcome has a hazard', () => {
  test.each([
    ['committed', 'aborted', 'committed-met-aborted'],
    ['aborted', 'committed', 'aborted-met-committed'],
  ] as const)('an outcome that is %s and acknowledged as %s is a hazard', async (outcome, applied, kind) => {
    const harness = decided(outcome)
    harness.sendAs(p, ack(p, applied))
    await settled()
    expect(hazards(harness)).toEqual([[p, kind, true]])
  })

  test('a sweep with a committed row of an aborted transaction records a hazard, whatever list the row has', async () => {
    const harness = decided('aborted')
    await acknowledgeAll(harness, 'aborted')
    const other = sealed(id(1), calledList(p, s)).digest
    harness.sendAs(s, { type: 'sweep', instance: instance(s), rows: [{ id: id(1), digest: other, token: token(s) }] })
    await settled()
    expect(hazards(harness)).toEqual([[s, 'aborted-met-committed', true]])
  })

  test('an acknowledgement for another list records no hazard', async () => {
    const harness = decided('committed')
    harness.sendAs(p, { ...ack(p, 'aborted'), digest: sealed(id(1), calledList(p, s)).digest })
    await settled()
    expect(hazards(harness)).toEqual([])
  })
})

describe('R11: the branch of a resolved hazard', () => {
  test('still receives the commit when it reappears, and the record can be deleted once it has committed', async () => {
    const harness = decided('committed')
    harness.sendAs(p, hazard('effects-lost'))
    await settled()
    harness.order(id(1), resolve)
    await settled()
    harness.sendAs(q, ack(q, 'committed'))
    await harness.clock.pass(defaultSettings.settleDelayMs)
    expect(record(harness)).toMatchObject({ settled: true })
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [{ id: id(1), digest, token: token(p) }] })
    expect(harness.take('inquiryAnswer')[0]?.message.answers).toMatchObject([{ answer: 'committed' }])
    for (const _ of [1, 2]) harness.sendAs(p, ack(p, 'committed'))
    await settled()
    expect(record(harness)?.ended).toEqual([p])
  })

  test('is rolled back if a late copy has opened it again, because an operator has done its work', () => {
    const harness = decided('committed')
    const copy = { id: id(1), digest, token: token(p, 7) }
    const inquire = (): unknown => {
      harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [copy] })
      return harness.take('inquiryAnswer')[0]?.message.answers[0]?.answer
    }
    expect(inquire()).toBe('committed')
    harness.order(id(1), resolve)
    expect(inquire()).toBe('discard')
  })

  test('is not awaited once an operator declares it permanently lost, in the same command or a later one', async () => {
    for (const orders of [[{ ...resolve, isGone: true }], [resolve, { ...resolve, isGone: true }]] as const) {
      const harness = decided('committed')
      const requests = orders.map((order) => harness.order(id(1), order))
      await settled()
      expect(record(harness)?.ended).toEqual([p])
      for (const request of requests) expect(harness.answers(request)).toMatchObject([{ done: 'recorded' }])
    }
  })
})

describe('R16: a resolution that names its hazards', () => {
  test('leaves later hazards open, however often it is received', async () => {
    const harness = decided('committed')
    harness.sendAs(p, hazard('effects-lost'))
    await settled()
    const order = { ...resolve, hazards: ['effects-lost'] } as const
    harness.order(id(1), order)
    await settled()
    harness.sendAs(p, hazard('other-branch-prepared'))
    await settled()
    const again = harness.order(id(1), order)
    await settled()
    expect(harness.answers(again)).toMatchObject([{ done: 'recorded' }])
    expect(hazards(harness)).toEqual([
      [p, 'effects-lost', false],
      [p, 'other-branch-prepared', true],
    ])
  })

  test('resolves no hazard if it was issued before any was reported', async () => {
    const harness = decided('committed')
    harness.sendAs(p, hazard('effects-lost'))
    await settled()
    harness.order(id(1), { ...resolve, hazards: [] })
    await settled()
    expect(hazards(harness)).toEqual([[p, 'effects-lost', true]])
  })

  test('does not resolve a hazard that is reported while it is being logged', async () => {
    const harness = decided('committed')
    harness.replica.held = true
    harness.sendAs(p, hazard('effects-lost'))
    harness.order(id(1), resolve)
    harness.replica.release()
    await settled()
    expect(hazards(harness)).toEqual([[p, 'effects-lost', true]])
  })
})

describe('R11: an abort that waits for a participant that may not have a branch', () => {
  const branches = [
    { participant: p, vote: 'prepared', instance: instance(p), token: token(p) },
    { participant: q, vote: 'unknown' },
  ] as const

  test('need not be retained once the other participants have acknowledged it, and is still resent', async () => {
    const harness = LeaderHarness.leading({}, ({ replica }) =>
      replica.record({ ...decision(id(1), 'aborted'), branches }),
    )
    await harness.clock.pass(defaultSettings.resendMs)
    expect(harness.proposals('heard')).toEqual([])
    harness.sendAs(p, ack(p, 'aborted'))
    await harness.clock.pass(10 * defaultSettings.maxResendMs)
    expect(harness.proposals('heard')).toEqual([{ kind: 'heard', ids: [id(1)] }])
    expect(record(harness)).toMatchObject({ settled: false, heard: true })
    harness.take('outcome')
    await harness.clock.pass(defaultSettings.maxResendMs)
    expect(harness.take('outcome').map(({ subject }) => subject.includes(q))).toEqual([true])
  })
})

test('writes nothing that 0.1.0 cannot read in a group of the first format', async () => {
  const harness = decided('committed', { format: firstFormat })
  harness.sendAs(p, hazard('effects-lost'))
  await settled()
  harness.order(id(1), { ...resolve, isGone: true })
  await settled()
  harness.sendAs(p, ack(p, 'committed'))
  await settled()
  expect(harness.proposals('ended')).toEqual([])
  expect(harness.proposals('resolve')).toMatchObject([{ kind: 'resolve', participant: p }])
  expect(Object.keys(harness.proposals('resolve')[0] ?? {})).toEqual(['kind', 'id', 'participant', 'resolution'])
})

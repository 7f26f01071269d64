import { maxIdsPerMessage, type SweptRow } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { encodeCommand } from '../src/core/machine/command.ts'
import { recordOf, unsettledCount } from '../src/core/machine/records.ts'
import { defaultSettings } from '../src/core/settings.ts'
import { LeaderHarness, on, settled } from './leader-harness.ts'
import { calledList, decision, foreignId, group, id, instance, otherDigest, p, q, sealed, token } from './samples.ts'

const list = calledList(p, q)
const keptEpochs = 3

function row(number: number, over: Partial<SweptRow> = {}): SweptRow {
  return { id: id(number), digest: sealed(id(number), list).digest, token: token(p), ...over }
}

function sweep(harness: LeaderHarness, ...rows: SweptRow[]): void {
  harness.sendAs(p, { type: 'sweep', instance: instance(p), rows })
}

const answers = (harness: LeaderHarness): string[] =>
  harness.take('sweepAnswer').flatMap(({ message }) => message.answers.map(({ answer }) => answer))

/** A leader of a group whose horizon has passed the first epoch; these are committed and not settled. */
function leading(...unsettled: number[]): LeaderHarness {
  return LeaderHarness.leading({ keptEpochs }, ({ replica }) => {
    for (const number of unsettled) replica.record(decision(id(number), 'committed'))
    for (let times = 0; times < keptEpochs; times += 1) replica.apply(encodeCommand({ kind: 'advance', keptEpochs }))
  })
}

describe('R12: a sweep', () => {
  test('is answered to the instance that sent it, with the horizon', async () => {
    const harness = leading()
    sweep(harness, row(1))
    await settled()
    expect(harness.take('sweepAnswer')).toMatchObject([
      {
        subject: on.controlInstance(group, p, instance(p)),
        message: { answers: [{ id: id(1), answer: 'forgotten' }], horizon: 1 },
      },
    ])
  })

  test('gets the answer forgotten only after a successful leadership check', async () => {
    const harness = leading()
    harness.replica.unconfirmed = true
    sweep(harness, row(1))
    await settled()
    expect(answers(harness)).toEqual([])
    harness.replica.confirm()
    await settled()
    expect(answers(harness)).toEqual(['forgotten'])
    sweep(harness, row(1))
    harness.replica.depose()
    await settled()
    expect(answers(harness)).toEqual([])
  })

  test('retains rows that have a record, and rows that the horizon has not passed', async () => {
    const harness = leading(1)
    sweep(harness, row(1), row(2, { id: id(2, { epoch: 2 }) }))
    await settled()
    expect(answers(harness)).toEqual(['kept', 'kept'])
  })

  test('acknowledges a recorded commit, so that it is settled and deleted', async () => {
    const harness = leading(1)
    sweep(harness, row(1))
    const { digest } = row(1)
    harness.sendAs(q, { type: 'ack', id: id(1), digest, instance: instance(q), applied: 'committed' })
    await harness.clock.pass(defaultSettings.settleDelayMs)
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({ settled: true })
    await harness.clock.pass(defaultSettings.epochMs)
    sweep(harness, row(1))
    await settled()
    expect(answers(harness)).toEqual(['kept', 'forgotten'])
  })

  test.each([
    ['another list', { digest: otherDigest(id(1)) }],
    ['another opening', { token: token(p, 7) }],
  ] as const)('of a row of %s acknowledges nothing', async (_, over) => {
    const harness = leading(1)
    sweep(harness, row(1, over))
    harness.sendAs(q, { type: 'ack', id: id(1), digest: row(1).digest, instance: instance(q), applied: 'committed' })
    await harness.clock.pass(defaultSettings.settleDelayMs)
    expect(unsettledCount(harness.replica.space, 10)).toBe(1)
  })

  test('of a row that contradicts an abort acknowledges nothing', async () => {
    const harness = LeaderHarness.leading({ keptEpochs }, ({ replica }) => replica.record(decision(id(1), 'aborted')))
    sweep(harness, row(1))
    harness.sendAs(q, { type: 'ack', id: id(1), digest: row(1).digest, instance: instance(q), applied: 'aborted' })
    await harness.clock.pass(defaultSettings.settleDelayMs)
    expect(unsettledCount(harness.replica.space, 10)).toBe(1)
    expect(answers(harness)).toEqual(['kept'])
  })

  test("of another group's rows is not answered; of many rows it is in one message", async () => {
    const harness = leading()
    sweep(harness, row(1, { id: foreignId(1) }))
    await settled()
    expect(harness.take('sweepAnswer')).toEqual([])
    sweep(harness, ...Array.from({ length: maxIdsPerMessage }, (_, position) => row(position + 1)))
    await settled()
    expect(harness.take('sweepAnswer').map(({ message }) => message.answers.length)).toEqual([maxIdsPerMessage])
  })
})

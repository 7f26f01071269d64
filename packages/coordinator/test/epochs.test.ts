import { sealList } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { encodeCommand } from '../src/core/machine/command.ts'
import { epochsForSweeps, recordOf } from '../src/core/machine/records.ts'
import { epochOf, horizonOf, maxForgottenPerEntry } from '../src/core/machine/retention.ts'
import { defaultSettings } from '../src/core/settings.ts'
import { type HarnessSettings, LeaderHarness, on, settled } from './leader-harness.ts'
import {
  abortWithoutVotes,
  calledList,
  decision,
  id,
  oneShot,
  operations,
  owner,
  p,
  prepared,
  q,
  refused,
  sealed,
} from './samples.ts'

const keptEpochs = 3
const { epochMs } = defaultSettings
const list = calledList(p, q)

function leading(settings: HarnessSettings = {}, before?: (harness: LeaderHarness) => void): LeaderHarness {
  return LeaderHarness.leading({ keptEpochs, ...settings }, before)
}

const position = ({ replica }: LeaderHarness): number[] => [epochOf(replica.space), horizonOf(replica.space)]
const proposals = ({ replica }: LeaderHarness): string[] => replica.proposed.splice(0).map(({ kind }) => kind)

/** Nothing is left to do: the horizon has passed all that may have been used. */
async function resting(harness: LeaderHarness): Promise<void> {
  await harness.clock.pass(10 * keptEpochs * epochMs)
  proposals(harness)
  harness.take('announce')
}

async function refuse(harness: LeaderHarness, number: number, epoch: number): Promise<void> {
  const { digest } = sealed(id(number, { epoch }), list)
  harness.request({ type: 'commit', id: id(number, { epoch }), list, digest, leftMs: 5_000, wait: 'decided' })
  harness.sendAs(p, { type: 'vote', id: id(number, { epoch }), digest, vote: refused(p) })
  await settled()
}

describe('R11: the epoch', () => {
  test('advances until the horizon has passed every epoch that an earlier leader may have sent, and is announced each time', async () => {
    const harness = leading()
    harness.take('announce')
    await harness.clock.pass(100 * epochMs)
    expect(position(harness)).toEqual([1 + keptEpochs, 1])
    expect(harness.take('announce').map(({ message: { epoch, horizon } }) => [epoch, horizon])).toEqual([
      [2, 0],
      [3, 0],
      [4, 1],
    ])
  })

  test.each([
    [
      'greets',
      (harness: LeaderHarness) => harness.request({ type: 'hello' }, { subject: on.hello('main' as never, owner) }),
    ],
    ['looks', (harness: LeaderHarness) => harness.look([id(1)])],
    ['decides', (harness: LeaderHarness) => refuse(harness, 1, 4)],
  ] as const)('advances after a message that %s, until the horizon has passed that epoch', async (_, act) => {
    const harness = leading()
    await resting(harness)
    const [epoch = 0] = position(harness)
    await act(harness)
    await harness.clock.pass(100 * epochMs)
    expect(position(harness)).toEqual([epoch + keptEpochs, epoch])
  })

  test('does not advance after a search', async () => {
    const harness = leading()
    await resting(harness)
    harness.request({ type: 'search', text: 'order' })
    await harness.clock.pass(100 * epochMs)
    expect(proposals(harness)).toEqual([])
  })

  test('is proposed again later if the log refused it', async () => {
    const harness = leading()
    harness.replica.refusal = new Error('The log is overloaded.')
    await harness.clock.pass(epochMs)
    harness.replica.refusal = undefined
    expect(position(harness)).toEqual([1, 0])
    await harness.clock.pass(epochMs)
    expect(position(harness)).toEqual([2, 0])
  })

  test('is proposed once at a time, however slow the log is', async () => {
    const harness = leading()
    harness.replica.held = true
    await harness.clock.pass(5 * epochMs)
    expect(proposals(harness)).toEqual(['advance'])
  })

  test('moves no more once the leader has stopped', async () => {
    const harness = leading()
    harness.leader.stop()
    await harness.clock.pass(10 * epochMs)
    expect(proposals(harness)).toEqual([])
  })
})

describe('R11: deleting old records', () => {
  test('continues entry by entry, without waiting for the next epoch, until nothing is left', async () => {
    const many = 2 * maxForgottenPerEntry + 1
    const harness = leading({}, ({ replica }) => {
      for (let number = 1; number <= many; number += 1) replica.record(abortWithoutVotes(id(number)))
    })
    await harness.clock.pass((keptEpochs + epochsForSweeps) * epochMs)
    const advances = Array.from({ length: keptEpochs + epochsForSweeps }, () => 'advance')
    expect(proposals(harness)).toEqual([...advances, 'forget', 'forget'])
    expect(recordOf(harness.replica.space, id(many))).toBeUndefined()
    const counts = harness.events.flatMap((event) => (event.kind === 'forgotten' ? [event.count] : []))
    expect(counts).toEqual([maxForgottenPerEntry, maxForgottenPerEntry, 1])
  })

  test('advances the epoch for an old transaction that is finally settled', async () => {
    const harness = leading({}, ({ replica }) => replica.record(decision(id(1), 'committed')))
    await resting(harness)
    expect(recordOf(harness.replica.space, id(1))).toMatchObject({ settled: false })
    harness.replica.apply(encodeCommand({ kind: 'settled', ids: [id(1)] }))
    await harness.clock.pass(epochMs)
    expect(proposals(harness)).toEqual(['advance'])
    expect(recordOf(harness.replica.space, id(1))).toBeUndefined()
  })

  test('ends the delivery of an abort, and frees its memory', async () => {
    const harness = leading()
    const oneShots = sealList([oneShot(p), oneShot(q)])
    const { digest } = sealed(id(1), oneShots)
    const message = { type: 'commit', id: id(1), list: oneShots, digest, leftMs: 5_000, wait: 'decided' } as const
    harness.request({ ...message, operations: [operations, operations] })
    harness.sendAs(q, { type: 'vote', id: id(1), digest, vote: refused(q) })
    await harness.clock.pass(2 * epochMs)
    expect(harness.take('outcome').length).toBeGreaterThan(2)
    await harness.clock.pass((1 + epochsForSweeps) * epochMs)
    harness.take('outcome')
    await harness.clock.pass(10 * defaultSettings.maxResendMs)
    expect(harness.take('outcome')).toEqual([])
  })

  test('spares an unsettled commit, which is resent however old it is', async () => {
    const harness = leading({}, ({ replica }) => replica.record(decision(id(1), 'committed')))
    await resting(harness)
    harness.take('outcome')
    await harness.clock.pass(2 * defaultSettings.maxResendMs)
    expect(harness.take('outcome').length).toBeGreaterThan(0)
  })
})

describe('R11: a commit behind the horizon', () => {
  const commit = { type: 'commit', ...commitOf(1), leftMs: 5_000, wait: 'decided' } as const

  test('gets the reply expired after a leadership check, and no participant has to prepare', async () => {
    const harness = leading()
    await resting(harness)
    harness.replica.unconfirmed = true
    const request = harness.request(commit)
    expect(harness.decided(request)).toEqual([])
    harness.replica.confirm()
    await settled()
    expect(harness.decided(request)).toEqual([{ kind: 'expired' }])
    expect(harness.take('prepare')).toEqual([])
    expect(harness.leader.commits.size).toBe(0)
  })

  test('is not answered by a leader that has lost leadership', async () => {
    const harness = leading()
    await resting(harness)
    harness.replica.unconfirmed = true
    const request = harness.request(commit)
    harness.replica.depose()
    await settled()
    expect(harness.decided(request)).toEqual([])
  })

  test('is answered from an existing record', async () => {
    const harness = leading({}, ({ replica }) => replica.record(decision(id(1), 'committed')))
    await resting(harness)
    expect(harness.decided(harness.request(commit))).toMatchObject([{ kind: 'committed' }])
  })

  test('reports the result of the log if the horizon overtakes its decision', async () => {
    const harness = leading()
    const request = harness.request(commit)
    for (let times = 0; times < keptEpochs; times += 1)
      harness.replica.apply(encodeCommand({ kind: 'advance', keptEpochs }))
    for (const one of [p, q])
      harness.sendAs(one, { type: 'vote', id: id(1), digest: commit.digest, vote: prepared(one) })
    await settled()
    expect(harness.decided(request)).toEqual([{ kind: 'expired' }])
    expect(harness.take('outcome')).toEqual([])
  })

  test('a budget is cut to a third of the retention', () => {
    const harness = leading()
    harness.request({ ...commit, leftMs: 20 * 60_000 })
    expect(harness.take('prepare').map(({ message }) => message.leftMs)).toEqual([epochMs, epochMs])
  })
})

function commitOf(number: number) {
  return { id: id(number), list, digest: sealed(id(number), list).digest }
}

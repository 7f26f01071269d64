import { getEventListeners } from 'node:events'
import {
  answerSubject,
  type Commit,
  digestOf,
  type Epoch,
  groupOf,
  type InboxToken,
  makeId,
  type OwnerName,
  type ParticipantName,
  parseId,
} from '@verdict/protocol'
import type { Seal } from '@verdict/protocol/internal'
import { describe, expect, test, vi } from 'vitest'
import type { Run } from './client.ts'
import type { ServiceContract } from './service.ts'
import { gate, Stage } from './stage.ts'
import { under } from './wire.ts'

const moved = { alpha: 90, beta: 110 }
const unchanged = { alpha: 100, beta: 100 }

/** A stage whose client uses the short path, and has been idle for a minute. */
async function setStage(): Promise<Stage> {
  const stage = await Stage.set({ usesShortPath: true })
  await stage.pass(60_000)
  stage.wire.sent.length = 0
  return stage
}

/** Returns how long a transaction takes from now on. */
async function timeOf(stage: Stage, run: Run<unknown>): Promise<number> {
  const sinceMs = stage.simulation.nowMs
  await stage.until(() => run.done)
  return stage.simulation.nowMs - sinceMs
}

describe('R35: the owner asks for the votes', () => {
  test('an idle client commits without a prepare, and its cost has one hop less', async () => {
    const stage = await setStage()
    const run = stage.client.transfer('alpha', 'beta')
    await stage.until(() => run.done)
    expect(run.value).toMatchObject({ receipt: { applied: true, cost: { hops: 5, messages: 10 } } })
    expect(stage.balances()).toEqual(moved)
    expect(['seal', 'prepare', 'commit', 'applied'].map((type) => stage.wire.all(type as never).length)).toEqual([
      2, 0, 1, 2,
    ])
  })

  test('votes that overtake the commit request are counted when it arrives', async () => {
    const stage = await setStage()
    const commits = stage.wire.hold('commit')
    const run = stage.client.transfer('alpha', 'beta')
    await stage.until(() => stage.wire.all('vote').length === 2)
    await stage.pass(10)
    expect(stage.wire.has('outcome')).toBe(false)
    commits.release()
    expect(await timeOf(stage, run)).toBeLessThan(100)
    expect([run.result, stage.wire.has('prepare')]).toEqual(['committed', false])
  })

  test('a branch whose seal is lost gets a prepare', async () => {
    const stage = await setStage()
    stage.wire.lose('seal to beta')
    stage.wire.lose('commit', ({ message }) => (message as Commit).asked === undefined)
    const run = stage.client.transfer('alpha', 'beta')
    expect(await timeOf(stage, run)).toBeLessThan(1_000)
    expect([run.result, stage.wire.has('prepare to alpha'), stage.balances()]).toEqual(['committed', false, moved])
  })

  test('the leader asks at once if a seal has no receiver', async () => {
    const stage = await setStage()
    const called = gate()
    const run = stage.client.begin((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<ServiceContract>('alpha').add({ key: 'a', amount: -10 })
        await tx.on<ServiceContract>('beta').add({ key: 'a', amount: 10 })
        await called.passed
      }),
    )
    await stage.until(() => stage.wire.all('result').length === 2)
    await stage.pass(10)
    stage.beta.crash()
    await stage.pass(10)
    called.open()
    await stage.until(() => stage.wire.has('prepare to beta'), 200)
    await stage.rest()
    await stage.until(() => run.done)
    expect([run.result, stage.wire.has('seal'), stage.balances()]).toEqual(['aborted', true, unchanged])
  })

  test('prepared branches end without their owner, although the leader never had its request', async () => {
    const stage = await setStage()
    stage.wire.lose('commit')
    stage.client.transfer('alpha', 'beta')
    await stage.until(() => stage.wire.all('vote').length === 2)
    stage.client.process.crash()
    await stage.rest()
    expect(stage.balances()).toEqual(moved)
  })

  test('no vote is requested if the commit request cannot be sent, because the caller learns that nothing took effect', async () => {
    const stage = await setStage()
    const { bus } = stage.client.process.world
    const publish = bus.publish.bind(bus)
    vi.spyOn(bus, 'publish').mockImplementation((subject, payload, options) =>
      publish(subject, subject.includes('.group.') ? new Uint8Array(bus.maxPayloadBytes + 1) : payload, options),
    )
    const run = stage.client.transfer('alpha', 'beta')
    await stage.until(() => run.done)
    await stage.rest()
    expect([run.result, stage.wire.has('seal'), stage.balances()]).toEqual(['given up', false, unchanged])
  })

  test('no branch is prepared while the group is down, so its locks end with the budget', async () => {
    const stage = await setStage()
    const before = stage.client.transfer('alpha', 'beta', { key: 'b' })
    await stage.until(() => before.done)
    for (const replica of stage.group.replicas) replica.crash()
    await stage.pass(300)
    const run = stage.client.transfer('alpha', 'beta', { budgetMs: 1_000 })
    await stage.until(() => run.done)
    await stage.pass(5_000)
    expect([run.result, stage.alpha.database.locks(), stage.alpha.database.prepared()]).toEqual(['in doubt', [], []])
  })

  test('a client whose commit was turned away leaves the next votes to the leader', async () => {
    const stage = await setStage()
    const commits = stage.wire.hold('commit')
    stage.client.transfer('alpha', 'beta')
    await stage.until(() => stage.wire.has('seal'))
    const { message, replyTo = '', request } = stage.wire.first('commit')
    const { id, digest } = message as Commit
    const reason = { code: 'overloaded', message: 'Try again.', retryable: true }
    const from = stage.wire.first('welcome').subject.split('.').slice(-3).join('.')
    const epoch = parseId(id).epoch
    stage.wire.lose('welcome')
    stage.wire.reply(
      `${replyTo}.${from}`,
      { type: 'decided', id, digest, epoch, answer: { kind: 'refused', reason } },
      request,
    )
    await stage.pass(10)
    stage.client.transfer('alpha', 'beta', { key: 'b' })
    await stage.until(() => commits.messages.length === 2)
    expect(commits.messages[1]?.message).not.toHaveProperty('asked')
  })

  test.each([
    ['of an epoch that the group has not reached', (epoch: Epoch) => ({ epoch: (epoch + 1_000) as Epoch })],
    ['of a group that does not exist', () => ({ group: 'other' as never })],
  ])('an instance ignores a seal for an id %s', async (_, change) => {
    const stage = await setStage()
    const genuine = stage.client.verdict.newId()
    const parts = parseId(genuine)
    const id = makeId({ ...parts, ...change(parts.epoch), mark: 'once' }, new Uint8Array(12))
    const calls = stage.wire.hold('call')
    stage.client.add('alpha', 1)
    await stage.until(() => calls.messages.length > 0)
    const { subject, message: call } = stage.wire.first('call')
    stage.client.process.crash()
    calls.drop()
    const answers = stage.wire.request('teller', subject, { ...call, id } as never)
    await stage.until(() => answers.length > 0)
    const { instance, token, result } = answers[0] as never as { instance: never; token: never; result: object }
    expect(result).toMatchObject({ kind: 'value' })
    expect(result).not.toHaveProperty('takesSeal')
    const branch = (participant: string) => ({ kind: 'called', participant, instance, token, calls: 1 })
    const list = [branch('alpha'), branch('beta')] as never as Seal['list']
    const to = under.call('alpha' as ParticipantName, instance, 'teller' as OwnerName)
    stage.wire.publish(to, { type: 'seal', id, list, digest: digestOf(id, list) })
    await stage.pass(100)
    expect([stage.wire.has('vote'), stage.alpha.database.prepared()]).toEqual([false, []])
  })

  test('an instance stops accepting a seal once the id has expired', async () => {
    const stage = await setStage()
    stage.wire.hold('commit')
    const seals = stage.wire.hold('seal')
    stage.client.transfer('alpha', 'beta')
    await stage.until(() => seals.messages.length === 2)
    const id = stage.wire.idOf('seal')
    const { epoch } = parseId(id)
    stage.wire.publish(under.news(groupOf(id)), {
      type: 'announce',
      term: 1,
      epoch: (epoch + 1) as Epoch,
      horizon: epoch,
    })
    await stage.pass(1)
    seals.release()
    await stage.pass(100)
    expect(stage.wire.has('vote')).toBe(false)
  })

  test('the leader asks for the votes of a kept id that will soon expire', async () => {
    const stage = await setStage()
    const id = stage.client.verdict.newId()
    const { epoch } = parseId(id)
    const range = { epoch: (epoch + 359) as Epoch, horizon: (epoch - 1) as Epoch }
    stage.wire.publish(under.news(groupOf(id)), { type: 'announce', term: 1, ...range })
    await stage.pass(1)
    const run = stage.client.transfer('alpha', 'beta', { id })
    expect(await timeOf(stage, run)).toBeLessThan(100)
    expect([run.result, stage.wire.has('seal'), stage.balances()]).toEqual(['committed', false, moved])
  })

  test('a seal of another owner prepares nothing', async () => {
    const stage = await setStage()
    stage.wire.hold('commit')
    const seals = stage.wire.hold('seal')
    stage.client.transfer('alpha', 'beta')
    await stage.until(() => seals.messages.length === 2)
    for (const seal of seals.messages) stage.wire.again(seal, seal.subject.replace(/teller$/, 'other'))
    await stage.pass(100)
    expect([stage.wire.has('vote'), stage.alpha.database.prepared()]).toEqual([false, []])
  })
})

describe('R36: the branches report to the owner', () => {
  test('a transaction returns once both branches have reported, without waiting for their acknowledgements', async () => {
    const stage = await setStage()
    stage.wire.hold('ack')
    const outcomes = stage.wire.hold('outcome to beta')
    const run = stage.client.transfer('alpha', 'beta')
    await stage.until(() => stage.wire.has('applied from alpha') && stage.wire.has('decided'))
    await stage.pass(20)
    expect(run.done).toBe(false)
    outcomes.release()
    expect(await timeOf(stage, run)).toBeLessThan(50)
    expect([run.value, stage.balances()]).toMatchObject([{ receipt: { applied: true } }, moved])
  })

  test('reports are no outcome: without the reply of the group, the transaction is in doubt', async () => {
    const stage = await setStage()
    stage.wire.lose('decided')
    const run = stage.client.transfer('alpha', 'beta', { budgetMs: 1_000 })
    await stage.until(() => run.done)
    expect([run.result, stage.wire.all('applied').length]).toEqual(['in doubt', 2])
  })

  test('a participant cannot report for another one, or for another list', async () => {
    const stage = await setStage()
    stage.wire.hold('outcome to beta')
    const run = stage.client.transfer('alpha', 'beta')
    await stage.until(() => stage.wire.has('applied from alpha'))
    const report = stage.wire.first('applied')
    const ofBeta = answerSubject(stage.wire.first('commit').replyTo ?? '', {
      kind: 'participant',
      participant: 'beta' as ParticipantName,
    })
    stage.wire.again(report)
    const { id, list } = stage.wire.first('commit').message as Commit
    stage.wire.reply(ofBeta, { type: 'applied', id, digest: digestOf(id, list.slice(1) as never) }, report.request)
    await stage.until(() => run.done)
    expect(run.value).toMatchObject({ receipt: { applied: false } })
  })

  test('if a report is lost, the client asks the leader', async () => {
    const stage = await setStage()
    stage.wire.lose('applied from beta')
    const run = stage.client.transfer('alpha', 'beta')
    expect(await timeOf(stage, run)).toBeLessThan(250)
    expect(run.value).toMatchObject({ receipt: { applied: true } })
  })

  test('a branch that cannot apply the commit reports nothing, and the caller learns of the hazard', async () => {
    const stage = await setStage()
    const outcomes = stage.wire.hold('outcome to beta')
    const run = stage.client.transfer('alpha', 'beta')
    await stage.until(() => outcomes.messages.length > 0)
    stage.beta.database.failover({ kind: 'from-last', record: 'prepare' })
    outcomes.release()
    await stage.until(() => run.done)
    expect([run.result, stage.wire.has('applied from beta')]).toEqual(['committed with hazards', false])
  })

  test('a signal ends the wait for the reports, and the transaction stays committed', async () => {
    const stage = await setStage()
    stage.wire.hold('outcome to beta')
    const cancel = new AbortController()
    const run = stage.client.transfer('alpha', 'beta', { signal: cancel.signal } as never)
    await stage.until(() => stage.wire.has('applied from alpha') && stage.wire.has('decided'))
    await stage.pass(10)
    cancel.abort()
    expect(await timeOf(stage, run)).toBeLessThan(10)
    expect([run.value, getEventListeners(cancel.signal, 'abort')]).toMatchObject([{ receipt: { applied: false } }, []])
  })

  test('an instance sends no report to the inbox of another owner', async () => {
    const stage = await setStage()
    const outcomes = stage.wire.hold('outcome to beta')
    stage.client.transfer('alpha', 'beta')
    await stage.until(() => outcomes.messages.length > 0)
    const { subject, message } = stage.wire.first('outcome to beta')
    const inbox = under.inbox('other' as OwnerName, 'a'.repeat(20) as InboxToken)
    stage.wire.publish(subject, { ...message, reportTo: { inbox, request: 1 } } as never)
    await stage.until(() => stage.wire.has('ack from beta'))
    expect(stage.wire.has('applied from beta')).toBe(false)
  })
})

describe('the short path beside processes that do not know it', () => {
  /** Removes fields from the messages of one kind, as a peer without the short path would. */
  function withoutFields(
    stage: Stage,
    type: 'commit' | 'result from beta' | 'outcome to beta',
    names: readonly string[],
  ): void {
    const strip = (value: object): object =>
      Object.fromEntries(Object.entries(value).filter(([name]) => !names.includes(name)))
    stage.wire.rewrite(
      type,
      (message) => strip('result' in message ? { ...message, result: strip(message.result) } : message) as never,
    )
  }

  test.each([
    ['a leader', 'commit', ['asked', 'reportTo'], 100],
    ['a participant', 'result from beta', ['takesSeal'], 100],
    ['another instance that applies the outcome', 'outcome to beta', ['reportTo'], 250],
  ] as const)('commits with %s', async (_, type, names, withinMs) => {
    const stage = await setStage()
    withoutFields(stage, type, names)
    const run = stage.client.transfer('alpha', 'beta')
    expect(await timeOf(stage, run)).toBeLessThan(withinMs)
    expect([run.value, stage.balances()]).toMatchObject([{ receipt: { applied: true } }, moved])
    // An instance without the short path would log a `seal` as a malformed message.
    expect(stage.wire.has('seal')).toBe(type !== 'result from beta')
    await stage.rest()
  })
})

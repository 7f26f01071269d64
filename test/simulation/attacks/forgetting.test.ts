import { type Message, type ParticipantName, parseId, type TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import type { ServiceContract } from './service.ts'
import { gate, Stage } from './stage.ts'
import { under } from './wire.ts'

const beta = 'beta' as ParticipantName
/** Three seconds. */
const retention = { keptEpochs: 3, epochMs: 1_000 }
/** Longer than the retention. */
const longMs = 20_000

function short(services: Parameters<typeof Stage.set>[0] = {}): Promise<Stage> {
  return Stage.set({ retention, ...services })
}

async function isBehind(stage: Stage, id: TransactionId): Promise<void> {
  await stage.until(() => stage.group.status().horizon >= parseId(id).epoch)
}

/** The group has forgotten it, and so have the services. */
async function forgotten(stage: Stage, id: TransactionId, ...services: readonly ('alpha' | 'beta')[]): Promise<void> {
  await isBehind(stage, id)
  await stage.until(() => stage.group.record(id) === undefined)
  for (const name of services) await stage.until(() => stage[name].database.rows().every((row) => row.id !== id))
}

test('R11: a commit that a participant has not applied outlives the horizon, and is applied when it comes back', async () => {
  const stage = await short({ services: { alpha: {}, beta: {}, gamma: {} } })
  const outcome = stage.wire.hold('outcome to beta')
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done && outcome.messages.length > 0)
  stage.beta.crash()
  outcome.drop()
  const others: TransactionId[] = []
  for (let round = 0; round < 5; round += 1) {
    const other = stage.client.transfer('alpha', 'gamma', { amount: 1 })
    await stage.until(() => other.done)
    others.push(other.id)
    await stage.pass(longMs)
  }
  // Its record does not keep those of others from being deleted.
  expect(others.map((id) => stage.group.record(id))).toEqual(others.map(() => undefined))
  expect(stage.group.record(transfer.id)).toMatchObject({ outcome: 'committed', settled: false })
  expect(stage.group.status()).toMatchObject({ unsettled: 1 })

  await stage.newLeader(stage.group.crashLeader())
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 85, beta: 110, gamma: 105 })
  await forgotten(stage, transfer.id, 'alpha', 'beta')
})

test('R11: the hazard of a commit is never deleted', async () => {
  const stage = await short()
  const outcome = stage.wire.hold('outcome to beta')
  const transfer = stage.client.transfer('alpha', 'beta', { wait: 'applied' })
  await stage.until(() => outcome.messages.length > 0)
  stage.beta.database.failover({ kind: 'from-last', record: 'prepare' })
  outcome.release()
  await stage.until(() => transfer.done)
  await staysHazardous(stage, transfer.id, { outcome: 'committed', hazards: [{ kind: 'effects-lost' }] })
})

test('R11: the hazard of an abort is never deleted', async () => {
  const stage = await short()
  stage.wire.lose('vote from alpha')
  const outcome = stage.wire.hold('outcome')
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => stage.beta.database.prepared().length === 1)
  const id = stage.wire.idOf('commit from client')
  const byHand = stage.client.begin(() => stage.beta.database.endByHand(beta, id, 'commit'))
  await stage.until(() => transfer.done && byHand.done)
  outcome.release()
  await stage.until(() => stage.group.status().hazardous === 1)
  await staysHazardous(stage, id, { outcome: 'aborted', hazards: [{ kind: 'aborted-met-committed' }] })
})

async function staysHazardous(stage: Stage, id: TransactionId, record: object): Promise<void> {
  await stage.pass(longMs)
  await stage.newLeader(stage.group.crashLeader())
  await stage.pass(longMs)
  expect(stage.group.status().horizon).toBeGreaterThan(parseId(id).epoch)
  expect(stage.group.record(id)).toMatchObject(record)
}

/** alpha has prepared a transaction that beta refuses. Then alpha gets no message for longer than the retention. */
async function longGone(stage: Stage, ready = (): boolean => true): Promise<TransactionId> {
  stage.wire.lose('outcome to alpha')
  const inquiries = stage.wire.hold('inquiry from alpha')
  const run = stage.client.begin((verdict) =>
    verdict.submit([
      verdict.call<ServiceContract>('alpha').add({ key: 'a', amount: -10 }),
      verdict.call<ServiceContract>('beta').refuseAll({}),
    ]),
  )
  await stage.until(ready)
  await stage.until(() => run.done && stage.alpha.database.prepared().length === 1)
  stage.alpha.crash()
  inquiries.drop()
  await stage.pass(longMs)
  return run.id
}

test('R11, R12: an abort is deleted if the group did not know of the branch, whose participant then gets expired and rolls back', async () => {
  const stage = await short()
  stage.wire.lose('vote from alpha')
  expect(stage.group.record(await longGone(stage))).toBeUndefined()
  stage.alpha.instance().start()
  await stage.until(() => stage.alpha.database.prepared().length === 0)
  expect(sentAnswers(stage, 'inquiryAnswer to alpha')).toContain('expired')
  expect(stage.wire.has('hazard')).toBe(false)
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

test('R11, R16: an abort is retained for every participant that has voted, so that a branch committed by hand meanwhile is detected', async () => {
  const stage = await short()
  const votes = stage.wire.hold('vote from beta')
  const id = await longGone(stage, () => {
    if (stage.wire.has('vote from alpha')) votes.release()
    return stage.wire.has('vote from beta')
  })
  expect(stage.group.record(id)).toMatchObject({ outcome: 'aborted', settled: false })
  const byHand = stage.client.begin(() => stage.alpha.database.endByHand('alpha' as ParticipantName, id, 'commit'))
  await stage.until(() => byHand.done)
  await stage.pass(longMs)
  stage.alpha.instance().start()
  await stage.until(() => stage.group.status().hazardous === 1)
  expect(stage.group.record(id)).toMatchObject({ hazards: [{ participant: 'alpha', kind: 'aborted-met-committed' }] })
})

test('R12, R16: a participant detects in its sweep that it has committed by hand a branch of which the group did not know', async () => {
  const settings = { collectSpreadMs: 100 }
  const stage = await short({ services: { alpha: { settings }, beta: { settings } } })
  stage.wire.lose('vote from alpha')
  const run = stage.client.submit('alpha', 'beta', { budgetMs: 500 })
  await stage.until(() => stage.alpha.database.prepared().length === 1)
  const id = stage.wire.idOf('commit from client')
  const byHand = stage.client.begin(() => stage.alpha.database.endByHand('alpha' as ParticipantName, id, 'commit'))
  await stage.until(() => byHand.done)
  const outcome = stage.wire.lose('outcome to alpha')
  stage.alpha.restart()
  await stage.until(() => run.done)
  expect(run.result).toBe('aborted')
  await stage.until(() => stage.group.status().hazardous === 1)
  outcome()
  expect(stage.wire.has('sweep from alpha')).toBe(true)
})

test('R11, R17: a kept id that is run just before the horizon passes it is decided, and its outcome is available for the whole retention', async () => {
  const stage = await Stage.set({ retention: { keptEpochs: 6, epochMs: 10_000 } })
  await stage.until(() => stage.group.status().horizon > 1)
  const id = stage.client.verdict.newId()
  await stage.until(() => stage.group.status().horizon === parseId(id).epoch - 1)
  await stage.pass(9_000)
  const answers = stage.wire.lose('decided')
  const run = stage.client.transfer('alpha', 'beta', { id, budgetMs: 15_000 })
  await stage.until(() => stage.group.record(id)?.settled === true)
  await isBehind(stage, id)
  await stage.pass(1_000)
  answers()
  await stage.until(() => run.done)
  expect(run.result).toBe('committed')
  const { epoch } = stage.group.status()
  await stage.until(() => stage.group.record(id) === undefined)
  expect(stage.group.status().horizon).toBeGreaterThanOrEqual(epoch - 1)
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R1, R11: replaying the messages of a deleted transaction changes nothing', async () => {
  for (const begin of ['transfer', 'submit'] as const) {
    const stage = await short()
    const run = stage.client[begin]('alpha', 'beta')
    await stage.until(() => run.done)
    await forgotten(stage, run.id, 'alpha', 'beta')
    const sentMessages = stage.wire.sent.filter(({ message }) => message.type !== 'hello' && message.type !== 'welcome')
    const decided = stage.wire.all('decided').length
    for (let times = 0; times < 3; times += 1) {
      for (const message of times === 1 ? sentMessages.toReversed() : sentMessages) {
        stage.wire.again(message)
        await stage.pass(1)
      }
    }
    await stage.pass(longMs)
    const again = stage.wire.all('decided').slice(decided)
    expect(again.length).toBeGreaterThan(0)
    for (const { message } of again) expect(message).toMatchObject({ answer: { kind: 'expired' } })
    expect(stage.group.record(run.id)).toBeUndefined()
    await stage.rest()
    expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
  }
})

test('R6, R11: a leader that still waits for a list aborts before the horizon passes the id, and sends the abort', async () => {
  const settings = { inquireAfterMs: 200, sweepMs: 100 }
  const stage = await short({ services: { alpha: { settings }, beta: { settings } } })
  const votes = stage.wire.hold('vote')
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => votes.messages.length >= 2)
  const id = stage.wire.idOf('commit from client')
  stage.client.process.crash()
  // No process is left that knows the branch list: the next leader waits for it longer than the horizon takes.
  for (const service of [stage.alpha, stage.beta]) service.restart()
  await stage.newLeader(stage.group.crashLeader())
  await stage.until(() => stage.group.status().underway === 1)
  votes.drop()
  await isBehind(stage, id)
  await stage.rest()
  expect(stage.sentOutcome(id)).toBe('aborted')
  expect(transfer.done).toBe(false)
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

test('R11: a leader whose clock races makes ids expire early, but no transaction runs twice or gets two outcomes, and work continues', async () => {
  const stage = await short()
  const next = async () => {
    const run = stage.client.transfer('alpha', 'beta', { amount: 1 })
    await stage.until(() => run.done)
    return run
  }
  const racing = stage.group.leader
  racing.setClockRate(50)
  await stage.pass(300)
  const runs = [await next(), await next(), await next(), await next(), await next()]
  racing.setClockRate(1)
  const { horizon } = stage.group.status()
  await stage.newLeader(stage.group.crashLeader())
  // The first run may still have an epoch that expired early. It is refused, and the next run has a new epoch.
  runs.push(await next(), await next())
  expect(runs.map(({ result }) => result)).toContain('given up')
  expect(runs.at(-1)?.result).toBe('committed')
  // Nothing is lost by it for ever: the horizon goes on from where it is, and no faster than before.
  await stage.pass(longMs)
  expect(stage.group.status().horizon).toBeLessThan(horizon + (2 * longMs) / retention.epochMs)
  await stage.rest()
  const committed = runs.filter(({ result }) => result === 'committed').length
  expect(stage.balances()).toEqual({ alpha: 100 - committed, beta: 100 + committed })
})

test('R11: a client whose clock stands still uses an old epoch once, gets expired, and continues with the new epoch', async () => {
  const stage = await short()
  stage.client.process.setClockRate(0.001)
  await stage.anotherClient('other')
  await stage.until(() => stage.group.status().horizon > 5)
  const first = stage.client.submit('alpha', 'beta')
  await stage.until(() => first.done)
  expect(first).toMatchObject({ result: 'in doubt', error: { expired: true, retryable: false } })
  const second = stage.client.submit('alpha', 'beta')
  await stage.until(() => second.done)
  expect(second.result).toBe('committed')
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R11, R17: a kept id that was stored for too long is permanently in doubt, whether it was committed or never run', async () => {
  const stage = await short()
  const [unused, paid] = [stage.client.verdict.newId(), stage.client.verdict.newId()]
  const first = stage.client.transfer('alpha', 'beta', { id: paid })
  await stage.until(() => first.done)
  await forgotten(stage, paid, 'alpha', 'beta')
  for (const id of [paid, unused]) {
    const again = stage.client.transfer('alpha', 'beta', { id })
    await stage.until(() => again.done)
    expect(again).toMatchObject({ result: 'in doubt', error: { expired: true, retryable: false } })
  }
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R12: a sweep counts as an acknowledgement, so a transaction whose acknowledgements were all lost is settled and deleted', async () => {
  const stage = await short()
  stage.wire.lose('ack from beta')
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done)
  await forgotten(stage, transfer.id, 'alpha', 'beta')
  expect(stage.wire.has('sweep from beta')).toBe(true)
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R12: a deposed leader allows no participant to delete a row', async () => {
  const stage = await short()
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done)
  await stage.rest()
  const record = stage.group.record(transfer.id)
  const token = record?.branches.find(({ participant }) => participant === beta)?.token
  if (record === undefined || token === undefined) throw new Error('expected its record')
  await forgotten(stage, transfer.id, 'alpha')
  const deposed = stage.group.isolateLeader()
  await stage.newLeader(deposed)
  const before = stage.wire.all(`sweepAnswer from ${deposed.name}`).length
  const { id, digest } = record
  const sweep: Message = { type: 'sweep', instance: stage.beta.instanceId(), rows: [{ id, digest, token }] }
  stage.wire.publish(under.vote(stage.group.id, beta), sweep)
  await stage.until(() => sentAnswers(stage, 'sweepAnswer to beta').includes('forgotten'))
  await stage.pass(1_000)
  expect(stage.wire.all(`sweepAnswer from ${deposed.name}`)).toHaveLength(before)
})

test('R12: many rows are swept in few messages, and sweeping writes nothing to the log', async () => {
  const stage = await short()
  const many = 60
  const runs = Array.from({ length: many }, (_, number) =>
    stage.client.begin((verdict) =>
      verdict.submit([
        verdict.call<ServiceContract>('alpha').add({ key: `k${number}`, amount: 1 }),
        verdict.call<ServiceContract>('beta').add({ key: `k${number}`, amount: 1 }),
      ]),
    ),
  )
  await stage.until(() => runs.every(({ done }) => done))
  await stage.rest()
  const [from, epoch] = [stage.group.status().lastIndex, stage.group.status().epoch]
  await stage.until(() => stage.alpha.database.rows().length + stage.beta.database.rows().length === 0)
  const status = stage.group.status()
  expect(stage.wire.all('sweep').length).toBeLessThanOrEqual(4 * 2)
  // One entry for each epoch that passed, and the first one of a leader's term.
  expect(status.lastIndex - from).toBeLessThanOrEqual(status.epoch - epoch + 1)
})

test('R11: an unused group deletes all records, and then becomes idle', async () => {
  const stage = await short()
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done)
  stage.client.process.crash()
  await forgotten(stage, transfer.id, 'alpha', 'beta')
  await stage.pass(longMs)
  const { lastIndex, epoch } = stage.group.status()
  await stage.pass(10 * longMs)
  expect(stage.group.status()).toMatchObject({ lastIndex, epoch })
})

/** The answers that were sent so far. */
function sentAnswers(stage: Stage, phrase: 'inquiryAnswer to alpha' | 'sweepAnswer to beta'): string[] {
  return stage.wire
    .all(phrase)
    .flatMap(({ message }) => ('answers' in message ? message.answers.map(({ answer }) => answer) : []))
}

test('R11, R13: a participant that was down for longer than the retention rolls back by itself a branch for which it never voted', async () => {
  const stage = await Stage.set({ retention: { keptEpochs: 4, epochMs: 1_000 } })
  const before = stage.client.submit('alpha', 'beta')
  await stage.until(() => before.done)
  await stage.rest()
  const endLoss = stage.wire.lose('vote from beta')
  const run = stage.client.submit('alpha', 'beta', { budgetMs: 1_000 })
  await stage.until(() => stage.beta.database.prepared().length === 1)
  stage.beta.crash()
  endLoss()
  await stage.until(() => run.done)
  expect(run.result).toBe('aborted')
  await stage.until(() => stage.group.status().horizon > parseId(run.id).epoch + 2)
  await stage.until(() => stage.group.record(before.id) === undefined)
  await stage.pass(5_000)
  stage.beta.restart()
  await stage.until(() => stage.beta.database.prepared().length === 0)
  await stage.rest()
  expect(stage.group.status().troubles).toEqual([])
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
  await stage.until(() => stage.group.record(run.id) === undefined)
})

test('R11, R17: a running transaction is aborted before its kept id expires, so its client is not left in doubt', async () => {
  const stage = await Stage.set({ retention: { keptEpochs: 30, epochMs: 1_000 } })
  const id = stage.client.verdict.newId() as TransactionId
  const before = stage.client.submit('alpha', 'beta', { key: 'b' })
  await stage.until(() => before.done)
  const { epoch } = parseId(id)
  await stage.until(() => stage.group.status().horizon === epoch - 1 && stage.group.status().epoch === epoch + 29)
  const vote = stage.wire.hold('vote from beta')
  const run = stage.client.transfer('alpha', 'beta', { id, budgetMs: 9_000 })
  await stage.until(() => run.done)
  vote.release()
  expect(run.result).toBe('aborted')
  await stage.rest()
  expect(stage.group.status()).toMatchObject({ troubles: [], hazardous: 0 })
  expect(stage.group.record(id)).toMatchObject({ outcome: 'aborted' })
})

/**
 * Begins a run under an id that its group is about to forget, and lets it go on, before its `then`, once that has
 * happened.
 */
async function runUntilExpired(stage: Stage, then: 'call' | 'commit') {
  const id = stage.client.verdict.newId() as TransactionId
  await stage.until(() => stage.group.status().epoch === parseId(id).epoch + 29)
  const { passed, open } = gate()
  const run = stage.client.begin((verdict) =>
    verdict.transaction(
      async (tx) => {
        await tx.on<ServiceContract>('alpha').add({ key: 'a', amount: -10 })
        if (then === 'call') await passed
        await tx.on<ServiceContract>('beta').add({ key: 'a', amount: 10 })
        if (then === 'commit') await passed
      },
      { id, budgetMs: 9_000 },
    ),
  )
  await isBehind(stage, id)
  // Participants learn of the expiry when the horizon is announced.
  await stage.pass(100)
  open()
  await stage.until(() => run.done)
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
  return run
}

test.each(['call', 'commit'] as const)(
  'R11, R17: a run whose kept id expires before its %s gets aborted, because nothing was recorded before or since it began',
  async (then) => {
    const stage = await Stage.set({ retention: { keptEpochs: 30, epochMs: 1_000 } })
    const run = await runUntilExpired(stage, then)
    expect(run).toMatchObject({ result: 'aborted', reason: 'expired', error: { retryable: true } })
  },
)

test('R11, R17: a group of the first format keeps no record for its decision: a run whose id expires is in doubt for good', async () => {
  const stage = await Stage.set({ format: 1, retention: { keptEpochs: 30, epochMs: 1_000 } })
  expect(await runUntilExpired(stage, 'commit')).toMatchObject({ result: 'in doubt', error: { expired: true } })
})

test('R11, R17: a committed run whose record a racing clock deletes before the reply arrives never gets aborted', async () => {
  const stage = await Stage.set({ retention: { keptEpochs: 30, epochMs: 1_000 } })
  const id = stage.client.verdict.newId() as TransactionId
  await stage.until(() => stage.group.status().epoch === parseId(id).epoch + 10)
  const answers = stage.wire.lose('decided')
  const run = stage.client.transfer('alpha', 'beta', { id, budgetMs: 9_000 })
  await stage.until(() => stage.group.record(id)?.settled === true)
  stage.group.leader.setClockRate(50)
  await stage.until(() => stage.group.record(id) === undefined)
  stage.group.leader.setClockRate(1)
  answers()
  await stage.until(() => run.done)
  expect(run).toMatchObject({ result: 'in doubt', error: { expired: true } })
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

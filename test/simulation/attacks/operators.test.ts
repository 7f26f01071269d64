import type { Answer, Order, ParticipantName, TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { Stage } from './stage.ts'
import { under } from './wire.ts'

const beta = 'beta' as ParticipantName
const abort: Order = { kind: 'abort', by: 'alice', because: 'beta is down for good' }
const resolveAt = (participant: ParticipantName): Order => ({
  kind: 'resolve',
  participant,
  by: 'alice',
  because: 'written again by hand',
})

/** Sends an operator's command, and returns the list in which the replies are collected. */
function order(stage: Stage, id: TransactionId, what: Order): Answer[] {
  return stage.wire.request('ops', under.operate(stage.group.id, 'ops' as never), { type: 'operate', id, order: what })
}

async function answered(stage: Stage, id: TransactionId, what: Order): Promise<Answer> {
  const answers = order(stage, id, what)
  await stage.until(() => answers.length > 0)
  const [answer] = answers
  if (answer === undefined) throw new Error('expected an answer')
  return answer
}

test("R16: an operator aborts a transaction that waits for a silent participant, and its client gets the operator's name and reason", async () => {
  const stage = await Stage.set()
  stage.wire.lose('vote from beta')
  const transfer = stage.client.transfer('alpha', 'beta', { budgetMs: 600_000 })
  await stage.until(() => stage.alpha.database.prepared().length === 1)
  await stage.pass(60_000)
  const id = stage.wire.idOf('commit from client')
  const answer = await answered(stage, id, abort)
  await stage.until(() => transfer.done)
  expect([transfer.result, transfer.reason]).toEqual(['aborted', 'operator-aborted'])
  const actor = { kind: 'operator', by: 'alice', as: 'ops' }
  expect(answer).toMatchObject({ done: 'recorded', found: { outcome: 'aborted', actor } })
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
  expect(stage.group.record(id)).toMatchObject({ outcome: 'aborted', actor })
})

test("R1, R16: if an operator's abort races the commit, either may win and both get the same outcome", async () => {
  const outcomes = new Set<string>()
  for (let delayMs = 0; delayMs < 12; delayMs += 0.5) {
    const stage = await Stage.set({ seed: 1 + delayMs * 2 })
    const transfer = stage.client.transfer('alpha', 'beta')
    await stage.until(() => stage.wire.has('commit from client'))
    const id = stage.wire.idOf('commit from client')
    await stage.pass(delayMs)
    const answers = order(stage, id, abort)
    await stage.until(() => transfer.done && answers.length > 0)
    const [answer] = answers
    if (answer?.type === 'operated' && answer.done === 'recorded') {
      expect(answer).toMatchObject({ found: { outcome: transfer.result } })
    }
    outcomes.add(transfer.result)
    await stage.rest()
    const moved = transfer.result === 'committed' ? 10 : 0
    expect(stage.balances()).toEqual({ alpha: 100 - moved, beta: 100 + moved })
  }
  expect(outcomes).toEqual(new Set(['committed', 'aborted']))
})

test("R1, R16: an operator's abort of a decided transaction changes nothing, and returns the recorded outcome", async () => {
  const stage = await Stage.set()
  const outcome = stage.wire.hold('outcome')
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done)
  expect(await answered(stage, transfer.id, abort)).toMatchObject({ done: 'recorded', found: { outcome: 'committed' } })
  await stage.newLeader(stage.group.crashLeader())
  expect(await answered(stage, transfer.id, abort)).toMatchObject({ found: { outcome: 'committed' } })
  outcome.release()
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test("R1, R16: a deposed leader does not send an operator's abort, and its successor commits", async () => {
  const stage = await Stage.set()
  const votes = stage.wire.hold('vote from beta')
  const transfer = stage.client.transfer('alpha', 'beta', { budgetMs: 60_000 })
  await stage.until(() => votes.messages.length > 0)
  const id = stage.wire.idOf('commit from client')
  const deposed = stage.group.isolateLeader()
  const answers = order(stage, id, abort)
  await stage.newLeader(deposed)
  votes.release()
  await stage.until(() => transfer.done)
  expect(transfer.result).toBe('committed')
  await stage.rest()
  expect(answers).toEqual([])
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test("R16: an operator's abort of an unused kept id prevents it from taking effect at any client or participant", async () => {
  const stage = await Stage.set()
  const id = stage.client.verdict.newId() as TransactionId
  const commit = stage.wire.hold('commit from client')
  const transfer = stage.client.transfer('alpha', 'beta', { id })
  await stage.until(() => commit.messages.length > 0)
  expect(await answered(stage, id, abort)).toMatchObject({
    done: 'recorded',
    found: { outcome: 'aborted', settled: true },
  })
  commit.release()
  await stage.until(() => transfer.done)
  expect([transfer.result, transfer.reason]).toEqual(['aborted', 'operator-aborted'])
  const again = stage.client.transfer('alpha', 'beta', { id })
  await stage.until(() => again.done)
  expect(again.result).toBe('aborted')
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

test("R16: an operator's abort of a kept id ends the branches that a dead leader had prepared, even on another timeline", async () => {
  const stage = await Stage.set()
  const id = stage.client.verdict.newId() as TransactionId
  stage.wire.lose('vote')
  const inquiries = stage.wire.hold('inquiry')
  stage.client.transfer('alpha', 'beta', { id })
  await stage.until(() => stage.beta.database.prepared().length === 1 && stage.alpha.database.prepared().length === 1)
  stage.client.process.crash()
  await stage.newLeader(stage.group.crashLeader())
  expect(await answered(stage, id, abort)).toMatchObject({ done: 'recorded', found: { outcome: 'aborted' } })
  stage.beta.database.failover({ kind: 'newest', records: 0 })
  inquiries.release()
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

test("R3, R16: an operator's abort of any other id without a commit request is not recorded, and the transaction still commits", async () => {
  const stage = await Stage.set()
  const commit = stage.wire.hold('commit from client')
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => commit.messages.length > 0)
  const id = stage.wire.idOf('call from client')
  const before = stage.group.status().lastIndex
  expect(await answered(stage, id, abort)).toMatchObject({ done: 'nothing', found: { kind: 'none' } })
  expect(stage.group.status().lastIndex).toBe(before)
  commit.release()
  await stage.until(() => transfer.done)
  expect(transfer.result).toBe('committed')
  await stage.rest()
})

test('R8, R16: a lost prepare that an operator has resolved stops alarming and is settled, and the outcome is shown with the resolution', async () => {
  const stage = await Stage.set()
  const id = stage.client.verdict.newId() as TransactionId
  const outcome = stage.wire.hold('outcome to beta')
  const transfer = stage.client.transfer('alpha', 'beta', { wait: 'applied', id })
  await stage.until(() => outcome.messages.length > 0)
  stage.beta.database.failover({ kind: 'from-last', record: 'prepare' })
  outcome.release()
  await stage.until(() => transfer.done)
  expect(transfer.result).toBe('committed with hazards')
  const before = stage.client.transfer('alpha', 'beta', { id })
  await stage.until(() => before.done)
  expect(before.result).toBe('committed with hazards')

  await stage.newLeader(stage.group.crashLeader())
  await answered(stage, id, resolveAt(beta))
  await stage.until(() => stage.group.status().unsettled === 0)
  const resolved = { by: 'alice', as: 'ops', because: 'written again by hand' }
  const hazards = [{ participant: 'beta', kind: 'effects-lost', resolved }]
  expect(stage.group.record(id)).toMatchObject({ outcome: 'committed', settled: true, hazards })
  expect(stage.group.status()).toMatchObject({ hazardous: 0, withHazards: [] })
  const after = stage.client.transfer('alpha', 'beta', { id })
  await stage.until(() => after.done)
  expect(after.result).toBe('committed')
  expect(after.value).toMatchObject({ replayed: true, receipt: { hazards } })
  expect(stage.wire.has('ack from beta')).toBe(false)
})

test('R8, R16: a resolution races the outcome and its acknowledgement: whatever comes first, all is applied once and settled', async () => {
  const recorded = new Set<string>()
  for (let delayMs = 0; delayMs < 12; delayMs += 0.5) {
    const stage = await Stage.set({ seed: 1 + delayMs * 2 })
    const transfer = stage.client.transfer('alpha', 'beta')
    await stage.until(() => stage.wire.has('commit from client'))
    const id = stage.wire.idOf('commit from client')
    await stage.pass(delayMs)
    const answers = order(stage, id, resolveAt(beta))
    await stage.until(() => transfer.done && answers.length > 0)
    expect(transfer.result).toBe('committed')
    await stage.rest()
    recorded.add(JSON.stringify(stage.group.record(id)?.hazards.map(({ kind }) => kind)))
    expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
  }
  expect(recorded).toEqual(new Set(['[]', '["never-acknowledged"]']))
})

test('R16: a participant that is gone for good is waited for no longer, and applies the outcome should it come back', async () => {
  const stage = await Stage.set()
  const outcome = stage.wire.hold('outcome to beta')
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done && outcome.messages.length > 0)
  stage.beta.crash()
  outcome.drop()
  await stage.pass(120_000)
  expect(stage.group.status()).toMatchObject({ unsettled: 1, inDoubt: [{ waitingFor: ['beta'] }] })
  await answered(stage, transfer.id, resolveAt(beta))
  await stage.until(() => stage.group.status().unsettled === 0)
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R8, R16: data that a database loses after the transaction was settled are a hazard', async () => {
  const stage = await Stage.set()
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done)
  await stage.rest()
  stage.beta.database.failover({ kind: 'from-last', record: 'prepare' })
  stage.wire.again(stage.wire.first('outcome to beta'))
  await stage.until(() => stage.group.status().hazardous === 1)
  expect(stage.group.record(transfer.id)).toMatchObject({ hazards: [{ participant: 'beta', kind: 'effects-lost' }] })
})

test('R8, R16: a late copy of a one-shot whose lost effects an operator has repaired runs again, and is rolled back', async () => {
  const stage = await Stage.set()
  const outcome = stage.wire.hold('outcome to beta')
  const run = stage.client.submit('alpha', 'beta')
  await stage.until(() => run.done && outcome.messages.length > 0)
  stage.beta.database.failover({ kind: 'from-last', record: 'prepare' })
  outcome.release()
  await stage.until(() => stage.group.status().hazardous === 1)
  await answered(stage, run.id, resolveAt(beta))
  await stage.until(() => stage.group.record(run.id)?.settled === true)

  stage.wire.again(stage.wire.first('prepare to beta'))
  await stage.until(() => stage.beta.database.prepared().length === 1)
  await stage.until(() => stage.beta.database.prepared().length === 0)
  expect(stage.group.status()).toMatchObject({ hazardous: 0, troubles: [] })
  expect(stage.balances()).toEqual({ alpha: 90, beta: 100 })
})

test('R8, R16: discarding a late copy does not discard the original branch, which has returned by then', async () => {
  const stage = await Stage.set()
  const outcome = stage.wire.hold('outcome to beta')
  const run = stage.client.submit('alpha', 'beta')
  await stage.until(() => run.done && outcome.messages.length > 0)
  stage.beta.database.switchAway({ kind: 'from-last', record: 'prepare' })
  outcome.release()
  await stage.until(() => stage.group.status().hazardous === 1)
  await answered(stage, run.id, resolveAt(beta))

  const answer = stage.wire.hold('inquiryAnswer to beta')
  stage.wire.again(stage.wire.first('prepare to beta'))
  await stage.until(() => answer.messages.length > 0)
  stage.beta.database.switchBack()
  answer.release()
  await stage.until(() => stage.beta.database.prepared().length === 0)
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test.each([
  ['an operator, before its commit was requested', true],
  ['the group, for another holder, when its list was lost', false],
])(
  'R16: a participant that has committed by hand what was aborted by %s has a hazard, although the record does not name it',
  async (_, byOperator) => {
    const stage = await Stage.set()
    const id = byOperator ? (stage.client.verdict.newId() as TransactionId) : undefined
    stage.wire.lose('vote')
    stage.client.transfer('alpha', 'beta', { budgetMs: 60_000, ...(id && { id }) })
    await stage.until(() => stage.alpha.database.prepared().length + stage.beta.database.prepared().length === 2)
    const aborted = stage.wire.idOf('commit from client')
    stage.client.process.crash()
    const old = stage.group.crashLeader()
    if (!byOperator) for (const service of [stage.alpha, stage.beta]) service.restart()
    const mute = [stage.wire.lose('inquiry from beta'), ...(byOperator ? [stage.wire.lose('inquiry from alpha')] : [])]
    await stage.newLeader(old)
    if (byOperator) await answered(stage, aborted, abort)
    await stage.until(() => stage.group.record(aborted) !== undefined)
    const byHand = stage.client.begin(() => stage.beta.database.endByHand(beta, aborted, 'commit'))
    await stage.until(() => byHand.done)
    for (const endLoss of mute) endLoss()
    await stage.until(() => stage.group.status().hazardous === 1)
    const hazards = [{ participant: 'beta', kind: 'aborted-met-committed' }]
    expect(stage.group.record(aborted)).toMatchObject({ outcome: 'aborted', hazards })
  },
)

/** alpha is prepared under a list that lost: its group has no outcome for it, only `discard`. */
test('R13, R16: a quarantined branch is shown by status, and is rolled back once an operator resolves it', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: {}, gamma: {}, delta: {} } })
  const other = await stage.anotherClient('other')
  const id = stage.client.verdict.newId() as TransactionId
  const alpha = 'alpha' as ParticipantName
  const votes = stage.wire.hold('vote from alpha')
  stage.client.transfer('alpha', 'beta', { id })
  await stage.until(() => votes.messages.length > 0)
  stage.client.process.crash()
  await stage.newLeader(stage.group.crashLeader())
  const second = other.transfer('gamma', 'delta', { id })
  await stage.until(() => second.done)
  votes.drop()
  stage.alpha.database.failover({ kind: 'newest', records: 0 })
  await stage.until(() => stage.group.status().troubles.length > 0)
  expect(stage.group.status().troubles).toMatchObject([{ id, participant: alpha, kind: 'quarantined' }])
  expect(stage.alpha.database.prepared()).toHaveLength(1)

  expect(await answered(stage, id, resolveAt(alpha))).toMatchObject({
    done: 'released',
    found: { outcome: 'committed' },
  })
  await stage.rest()
  expect(stage.alpha.database.prepared()).toEqual([])
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100, gamma: 90, delta: 110 })
  await stage.pass(90_000)
  expect(stage.group.status().troubles).toEqual([])
})

test("R15: an operator's command is not accepted on the subjects that clients may use", async () => {
  const stage = await Stage.set()
  stage.wire.lose('vote from beta')
  stage.client.transfer('alpha', 'beta', { budgetMs: 60_000 })
  await stage.until(() => stage.alpha.database.prepared().length === 1)
  const id = stage.wire.idOf('commit from client')
  for (const subject of [
    under.group(stage.group.id, 'teller' as never),
    under.look(stage.group.id, 'teller' as never),
  ]) {
    const answers = stage.wire.request('teller', subject, { type: 'operate', id, order: abort })
    await stage.until(() => answers.length > 0)
    expect(answers).toMatchObject([{ type: 'failure' }])
  }
  expect(stage.group.record(id)).toBeUndefined()
})

test('R16: a transaction that its participant can never end is shown, and others continue once it has ended', async () => {
  const stage = await Stage.set()
  const outcome = stage.wire.hold('outcome to beta')
  const stuck = stage.client.transfer('alpha', 'beta')
  await stage.until(() => outcome.messages.length > 0)
  stage.beta.refuseToEnd(stage.wire.idOf('commit from client'))
  outcome.release()
  await stage.until(() => stage.group.status().troubles.length > 0)
  expect(stage.group.status().troubles).toMatchObject([{ participant: 'beta', kind: 'failing' }])
  const other = stage.client.transfer('alpha', 'beta', { key: 'b' })
  const careless = stage.client.transfer('alpha', 'beta', { key: 'c', waitForCommits: 'never' })
  await stage.until(() => careless.done, 1_000)
  await stage.until(() => other.done, 3_500)
  expect([stuck.result, other.reason, careless.result]).toEqual(['committed', 'lock-timeout', 'committed'])
  const byHand = stage.client.begin(() => stage.beta.database.endByHand(beta, stuck.id, 'commit'))
  await stage.until(() => byHand.done)
  const later = stage.client.transfer('alpha', 'beta', { key: 'b' })
  await stage.until(() => later.done, 1_000)
  expect(later.result).toBe('committed')
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

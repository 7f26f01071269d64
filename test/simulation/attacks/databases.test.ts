import { type ParticipantName, parseId, participantName, type TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import type { Service, ServiceContract } from './service.ts'
import { Stage } from './stage.ts'
import { under } from './wire.ts'

const alpha = 'alpha' as ParticipantName
const beta = 'beta' as ParticipantName

/** A prepared branch is gone, and its instance does not know. */
async function remove(
  stage: Stage,
  { name, database }: Service,
  id: TransactionId,
  how: 'a failover' | 'ROLLBACK PREPARED',
): Promise<void> {
  if (how === 'a failover') database.failover({ kind: 'from-last', record: 'prepare' })
  else {
    let done = false
    void database.endByHand(participantName(name), id, 'rollback').then(() => {
      done = true
    })
    await stage.until(() => done)
  }
  expect(database.prepared()).toEqual([])
}

test('R8: a participant whose failover loses COMMIT PREPARED receives the commit again, although it had acknowledged it', async () => {
  const stage = await Stage.set()
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done)
  await stage.rest()
  expect(stage.group.record(transfer.id)?.settled).toBe(true)

  stage.beta.database.failover({ kind: 'from-last', record: 'commit-prepared' })
  expect(stage.balances()).toEqual({ alpha: 90, beta: 100 })
  expect(stage.beta.database.prepared()).toHaveLength(1)
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R8, R16: a failover that loses the prepare is a hazard that is reported and recorded, and never acknowledged or settled', async () => {
  const stage = await Stage.set()
  const outcome = stage.wire.hold('outcome to beta')
  const transfer = stage.client.transfer('alpha', 'beta', { wait: 'applied' })
  await stage.until(() => outcome.messages.length > 0)
  stage.beta.database.failover({ kind: 'from-last', record: 'prepare' })
  outcome.release()
  await stage.until(() => transfer.done)

  expect(transfer.result).toBe('committed with hazards')
  await stage.newLeader(stage.group.crashLeader())
  await stage.pass(60_000)
  const hazards = [{ participant: 'beta', kind: 'effects-lost' }]
  expect(stage.group.record(transfer.id)).toMatchObject({ outcome: 'committed', settled: false, hazards })
  expect(stage.group.status()).toMatchObject({ unsettled: 1, hazardous: 1, inDoubt: [{ id: transfer.id, hazards }] })
  expect(stage.wire.has('ack from beta')).toBe(false)
  expect(stage.beta.database.rows()).toEqual([])
  const later = stage.client.transfer('alpha', 'beta')
  await stage.until(() => later.done)
  expect(later.result).toBe('committed')
})

test.each([
  ['a failover', 'transfer'],
  ['a failover', 'submit'],
  ['ROLLBACK PREPARED', 'transfer'],
  ['ROLLBACK PREPARED', 'submit'],
] as const)('R13: a vote that was lost is not repeated for what %s has removed since (%s)', async (what, how) => {
  const stage = await Stage.set()
  const endLoss = stage.wire.lose('vote from beta')
  const run = stage.client[how]('alpha', 'beta', { budgetMs: 30_000 })
  await stage.until(() => stage.wire.has('vote from beta'))
  await remove(stage, stage.beta, stage.wire.idOf('vote from beta'), what)
  endLoss()
  await stage.until(() => run.done)
  await stage.rest()
  // A called branch ran only for its client. The operations of a one-shot are in the request, so they run again.
  const committed = how === 'submit'
  expect(run.result).toBe(committed ? 'committed' : 'aborted')
  expect(stage.group.status().hazardous).toBe(0)
  expect(stage.balances()).toEqual(committed ? { alpha: 90, beta: 110 } : { alpha: 100, beta: 100 })
})

test.each(['a failover', 'ROLLBACK PREPARED'] as const)(
  'R13: a vote is taken back when %s removes its branch while another vote is awaited',
  async (what) => {
    const stage = await Stage.set()
    const vote = stage.wire.hold('vote from beta')
    const run = stage.client.transfer('alpha', 'beta', { budgetMs: 30_000 })
    await stage.until(() => stage.wire.has('vote from alpha') && vote.messages.length > 0)
    await remove(stage, stage.alpha, stage.wire.idOf('vote from alpha'), what)
    await stage.until(() => run.done)
    vote.release()
    expect([run.result, run.reason]).toEqual(['aborted', 'unknown-branch'])
    await stage.rest()
    expect(stage.group.status().hazardous).toBe(0)
  },
)

test('R13: a vote for a one-shot is taken back by the next sweep when a late copy is the first to miss its branch', async () => {
  const stage = await Stage.set()
  const vote = stage.wire.hold('vote from beta')
  const run = stage.client.submit('alpha', 'beta', { budgetMs: 30_000 })
  await stage.until(() => stage.wire.has('vote from alpha') && vote.messages.length > 0)
  stage.alpha.database.failover({ kind: 'from-last', record: 'prepare' })
  stage.wire.again(stage.wire.first('prepare to alpha'))
  await stage.until(() => run.done)
  vote.release()
  expect([run.result, run.reason]).toEqual(['aborted', 'unknown-branch'])
  await stage.rest()
  expect(stage.group.status().hazardous).toBe(0)
})

test.each([1, 2])(
  'R13: a vote is taken back when a failover removes its branch, though a late copy of the one-shot is prepared by instance %i',
  async (number) => {
    const stage = await Stage.set({ services: { alpha: { instances: 2 }, beta: {} } })
    const vote = stage.wire.hold('vote from beta')
    const run = stage.client.submit('alpha', 'beta', { budgetMs: 30_000 })
    await stage.until(() => stage.wire.has('vote from alpha') && vote.messages.length > 0)
    const first = stage.wire.first('vote from alpha').from
    const elsewhere = number === 1 ? first : first === 'alpha-1' ? 'alpha-2' : 'alpha-1'
    stage.alpha.database.failover({ kind: 'from-last', record: 'prepare' })
    const prepare = stage.wire.first('prepare to alpha')
    const instance = stage.alpha.instanceId(Number(elsewhere.at(-1)))
    const copy = (): void => stage.wire.again(prepare, under.controlInstance(stage.group.id, alpha, instance))
    copy()
    await stage.pass(200)
    copy()
    await stage.until(() => run.done)
    vote.release()
    expect([run.result, run.reason]).toEqual(['aborted', 'unknown-branch'])
    await stage.rest()
    expect(stage.group.status().hazardous).toBe(0)
  },
)

test('R6, R13: the next leader aborts a transaction that was rolled back by hand everywhere, although its holders inquire', async () => {
  const stage = await Stage.set()
  const endLoss = stage.wire.lose('vote')
  stage.client.transfer('alpha', 'beta', { budgetMs: 60_000 })
  await stage.until(() => stage.wire.has('vote from alpha') && stage.wire.has('vote from beta'))
  const id = stage.wire.idOf('commit from client')
  stage.client.process.crash()
  const old = stage.group.crashLeader()
  for (const service of [stage.alpha, stage.beta]) await remove(stage, service, id, 'ROLLBACK PREPARED')
  endLoss()
  await stage.newLeader(old)
  await stage.until(() => stage.group.record(id) !== undefined)
  expect(stage.group.record(id)).toMatchObject({ outcome: 'aborted' })
  await stage.rest()
})

test('R8, R16: an instance whose memory outlived its branch reports no hazard when another one has committed it', async () => {
  const stage = await Stage.set({ services: { alpha: { instances: 2 }, beta: {} } })
  const votes = stage.wire.hold('vote from alpha')
  const outcomes = stage.wire.hold('outcome to alpha')
  const run = stage.client.submit('alpha', 'beta', { budgetMs: 30_000 })
  await stage.until(() => votes.messages.length > 0)
  const [first] = votes.messages
  stage.alpha.database.failover({ kind: 'from-last', record: 'prepare' })
  const other = first?.from === 'alpha-1' ? 2 : 1
  const prepare = stage.wire.first('prepare to alpha')
  stage.wire.again(prepare, under.controlInstance(stage.group.id, alpha, stage.alpha.instanceId(other)))
  await stage.until(() => votes.messages.some(({ from }) => from !== first?.from))
  const [second] = votes.messages.filter(({ from }) => from !== first?.from)
  votes.drop()
  if (second !== undefined) stage.wire.again(second)
  await stage.until(() => run.done && outcomes.messages.length > 0)
  const [outcome] = outcomes.messages
  if (outcome === undefined) throw new Error('No outcome has left yet.')
  outcomes.drop()
  for (const instance of [other, 3 - other]) {
    stage.wire.again(outcome, under.controlInstance(stage.group.id, alpha, stage.alpha.instanceId(instance)))
    await stage.pass(100)
  }
  await stage.rest()
  expect([run.result, stage.wire.all('hazard').length]).toEqual(['committed', 0])
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R13, R16: a transaction with a branch that was committed by hand while no replica ran is committed everywhere afterwards', async () => {
  const stage = await Stage.set()
  const endLoss = stage.wire.lose('vote')
  stage.client.transfer('alpha', 'beta', { budgetMs: 60_000 })
  await stage.until(() => stage.wire.has('vote from alpha') && stage.wire.has('vote from beta'))
  const id = stage.wire.idOf('commit from client')
  stage.client.process.crash()
  for (const replica of stage.group.replicas) replica.crash()
  const byHand = stage.alpha.database.endByHand(alpha, id, 'commit')
  await stage.pass(10_000)
  expect(await byHand).toBe(true)
  endLoss()
  for (const replica of stage.group.replicas) replica.start()
  await stage.until(() => stage.group.findLeader() !== undefined && stage.group.record(id) !== undefined)
  await stage.rest()
  expect(stage.group.record(id)).toMatchObject({ outcome: 'committed', hazards: [] })
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R16: a loss that is found after the transaction was settled is recorded, although its first reports are lost with their leader', async () => {
  const stage = await Stage.set()
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done)
  await stage.rest()
  stage.beta.database.failover({ kind: 'from-last', record: 'prepare' })
  const endLoss = stage.wire.lose('hazard from beta')
  stage.wire.again(stage.wire.first('outcome to beta'))
  await stage.until(() => stage.wire.all('hazard from beta').length === 2)
  await stage.newLeader(stage.group.crashLeader())
  endLoss()
  await stage.until(() => stage.group.status().hazardous === 1)
  expect(stage.group.record(transfer.id)).toMatchObject({ hazards: [{ participant: 'beta', kind: 'effects-lost' }] })
  const reports = stage.wire.all('hazard from beta').length
  await stage.pass(120_000)
  // Once each time that its outcome is resent.
  expect(stage.wire.all('hazard from beta').length - reports).toBeLessThanOrEqual(2)
})

test('R16: rolling back a branch of a committed transaction by hand is a hazard', async () => {
  const stage = await Stage.set()
  const outcome = stage.wire.hold('outcome to beta')
  const transfer = stage.client.transfer('alpha', 'beta', { wait: 'applied' })
  await stage.until(() => outcome.messages.length > 0)
  const id = stage.wire.idOf('commit from client')
  const byHand = stage.client.begin(() => stage.beta.database.endByHand(beta, id, 'rollback'))
  await stage.until(() => byHand.done)
  outcome.release()
  await stage.until(() => transfer.done)
  expect(transfer.result).toBe('committed with hazards')
  expect(stage.group.record(id)).toMatchObject({ settled: false, hazards: [{ kind: 'effects-lost' }] })
})

test('R16: committing a branch of an aborted transaction by hand is a hazard', async () => {
  const stage = await Stage.set()
  stage.wire.lose('vote from alpha')
  stage.wire.lose('outcome')
  const transfer = stage.client.transfer('alpha', 'beta', { budgetMs: 3_000 })
  await stage.until(() => stage.beta.database.prepared().length === 1)
  const id = stage.wire.idOf('commit from client')
  const byHand = stage.client.begin(() => stage.beta.database.endByHand(beta, id, 'commit'))
  await stage.until(() => transfer.done)
  expect([byHand.done, transfer.result]).toEqual([true, 'aborted'])
  await stage.newLeader(stage.group.crashLeader())
  stage.wire.again(stage.wire.first('outcome to beta'))
  await stage.until(() => stage.group.status().hazardous === 1)
  expect(stage.group.record(id)).toMatchObject({ hazards: [{ participant: 'beta', kind: 'aborted-met-committed' }] })
})

/** alpha is prepared under a list that lost: its group has no outcome for it, only `discard`. */
test('R13: after a failover only an outcome ends a prepared branch, and a reply that there is no outcome does not', async () => {
  const stage = await Stage.set({ services: { alpha: {}, beta: {}, gamma: {}, delta: {} } })
  const other = await stage.anotherClient('other')
  const id = stage.client.verdict.newId()
  const votes = stage.wire.hold('vote from alpha')
  stage.client.transfer('alpha', 'beta', { id })
  await stage.until(() => votes.messages.length > 0)
  stage.client.process.crash()
  await stage.newLeader(stage.group.crashLeader())
  const second = other.transfer('gamma', 'delta', { id })
  await stage.until(() => second.done)
  expect(second.result).toBe('committed')
  votes.drop()

  stage.alpha.database.failover({ kind: 'newest', records: 0 })
  await stage.until(() => stage.beta.database.prepared().length === 0)
  await stage.until(() => stage.wire.all('inquiryAnswer to alpha').length >= 3)
  await stage.pass(1_000)
  expect(stage.alpha.database.prepared()).toHaveLength(1)
  expect(stage.group.status().troubles).toMatchObject([{ id, participant: alpha, kind: 'quarantined' }])
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100, gamma: 90, delta: 110 })
})

test('R14: outcomes are applied even if all branch slots are taken by branches that wait for those outcomes', async () => {
  const stage = await Stage.set({ services: { alpha: { capacity: 1 }, beta: {} } })
  const outcome = stage.wire.hold('outcome to alpha')
  const first = stage.client.transfer('alpha', 'beta')
  await stage.until(() => outcome.messages.length > 0)
  stage.alpha.restart()
  await stage.until(() => stage.alpha.serving.size === 1)
  const second = stage.client.transfer('alpha', 'beta')
  await stage.until(() => stage.alpha.executed.length === 2)
  stage.client.transfer('alpha', 'beta', { key: 'b' })
  await stage.pass(100)
  expect(stage.alpha.executed).toHaveLength(2)

  outcome.drop()
  await stage.until(() => second.done, 2_000)
  expect([first.result, second.result]).toEqual(['committed', 'committed'])
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 80, beta: 120 })
})

test('R7: a deadlock across participants ends by lock time-outs, long before the budgets', async () => {
  const stage = await Stage.set()
  const runs = [
    stage.client.transfer('alpha', 'beta', { budgetMs: 60_000 }),
    stage.client.transfer('beta', 'alpha', { budgetMs: 60_000 }),
  ]
  await stage.until(() => stage.alpha.executed.length === 2 && stage.beta.executed.length === 2)
  await stage.until(() => runs.every(({ done }) => done), 5_000)
  expect(runs.map(({ reason }) => reason)).toContain('lock-timeout')
  await stage.until(() => stage.leftovers().length === 0, 5_000)
  await stage.rest()
})

/** The audit has read alpha and is not at beta yet, when a transfer wants to go from one to the other. */
test('R7: an audit in one message never reads half of a transfer', async () => {
  const stage = await Stage.set()
  const late = stage.wire.hold('prepare to beta')
  const audit = stage.client.begin((verdict) =>
    verdict.submit(['alpha', 'beta'].map((name) => verdict.call<ServiceContract>(name).read({ key: 'a' }))),
  )
  await stage.until(() => stage.alpha.executed.length === 1)
  await stage.pass(20)
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.pass(200)
  late.release()
  await stage.until(() => audit.done && transfer.done, 10_000)
  expect([audit.value?.values, transfer.result]).toEqual([[100, 100], 'committed'])
  await stage.rest()
})

test('R7: a deadlock between one-shots ends by lock time-outs too', async () => {
  const stage = await Stage.set()
  const prepares = stage.wire.hold('prepare')
  const runs = [
    stage.client.submit('alpha', 'beta', { budgetMs: 60_000 }),
    stage.client.submit('beta', 'alpha', { budgetMs: 60_000 }),
  ]
  await stage.until(() => prepares.messages.length === 4)
  const [oneAtAlpha, oneAtBeta, otherAtAlpha, otherAtBeta] = prepares.messages.toSorted((a, b) =>
    idOf(a) === idOf(b) ? a.subject.localeCompare(b.subject) : idOf(a) < idOf(b) ? -1 : 1,
  )
  if (!oneAtAlpha || !oneAtBeta || !otherAtAlpha || !otherAtBeta) throw new Error('expected four prepares')
  prepares.drop()
  for (const message of [oneAtAlpha, otherAtBeta]) stage.wire.again(message)
  await stage.pass(20)
  for (const message of [otherAtAlpha, oneAtBeta]) stage.wire.again(message)
  await stage.until(() => runs.every(({ done }) => done), 10_000)
  expect(runs.map(({ reason }) => reason)).toContain('lock-timeout')
  await stage.rest()
})

function idOf({ message }: ReturnType<Stage['wire']['first']>): string {
  return 'id' in message ? message.id : ''
}

test('R7: two participants on one database wait for each other only until the lock timeout, which the error reports', async () => {
  const stage = await Stage.set({ services: { alpha: {}, ledger: { shares: 'alpha' } } })
  for (const begin of ['transfer', 'submit'] as const) {
    const run = stage.client[begin]('alpha', 'ledger', { budgetMs: 30_000 })
    await stage.until(() => run.done, 10_000)
    expect(run.reason).toBe('lock-timeout')
    await stage.rest()
  }
  const elsewhere = stage.client.begin((verdict) =>
    verdict.submit([
      verdict.call<ServiceContract>('alpha').add({ key: 'a', amount: -10 }),
      verdict.call<ServiceContract>('ledger').add({ key: 'b', amount: 10 }),
    ]),
  )
  await stage.until(() => elsewhere.done)
  expect(elsewhere.result).toBe('committed')
})

test('R13: a prepared branch from a volume restored to before a deleted commit is not trusted, although that looks like a restart', async () => {
  const stage = await Stage.set({ retention: { keptEpochs: 3, epochMs: 1_000 } })
  const transfer = stage.client.transfer('alpha', 'beta')
  await stage.until(() => transfer.done)
  await stage.until(() => stage.group.status().horizon >= parseId(transfer.id).epoch)
  await stage.until(() => stage.group.record(transfer.id) === undefined)
  stage.beta.database.restoreVolume({ kind: 'from-last', record: 'commit-prepared' })
  expect(stage.balances()).toEqual({ alpha: 90, beta: 100 })
  await stage.until(() => stage.group.status().troubles.length > 0)
  expect(stage.group.status().troubles).toMatchObject([{ id: transfer.id, participant: beta, kind: 'quarantined' }])
  await stage.pass(60_000)
  expect(stage.beta.database.prepared()).toHaveLength(1)
  // An operator checks the data of the other participants, and ends the branch by hand.
  let isEnded = false
  void stage.beta.database.endByHand(beta, transfer.id, 'commit').then(() => {
    isEnded = true
  })
  await stage.until(() => isEnded)
  await stage.pass(90_000)
  expect(stage.group.status().troubles).toEqual([])
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

import { ownerName, parseId, participantName } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { exitCodes } from '../../../packages/admin/src/process/exit-codes.ts'
import { commandLine } from './command-line.ts'
import { Stage } from './stage.ts'
import { under } from './wire.ts'

/** Longer than a restored group waits for reports of commits before it lets an operator decide. */
const evidenceWaitMs = 150_000
const signature = ['--by', 'alice', '--because', 'the group was restored', '--yes']
const apply = ['group', 'reconcile', '--apply']

/**
 * A transfer from alpha to beta is reported as committed, and only those in `appliedAt` hear that. After `fault`, the
 * group is restored from a backup that lacks the transfer.
 */
async function restoreAfterTransfer(appliedAt: 'alpha' | 'nobody', fault?: (stage: Stage) => void) {
  const stage = await Stage.set()
  await stage.pass(1_000)
  const backup = stage.group.leader.disk.snapshot()
  const losses = (appliedAt === 'alpha' ? ['beta'] : ['alpha', 'beta']).flatMap((name) => [
    stage.wire.lose(`outcome to ${name}`),
    stage.wire.lose(`inquiryAnswer to ${name}`),
  ])
  const transfer = stage.client.transfer('alpha', 'beta', { wait: 'decided' })
  await stage.until(() => transfer.done)
  await stage.pass(100)
  expect([transfer.result, stage.balances()]).toEqual([
    'committed',
    { alpha: appliedAt === 'alpha' ? 90 : 100, beta: 100 },
  ])
  fault?.(stage)
  await stage.group.loseAndRestore(10_000, backup)
  for (const end of losses) end()
  await stage.pass(evidenceWaitMs)
  return { stage, id: transfer.id, verdict: commandLine(stage) }
}

test.each([
  ['its database is down', (stage: Stage) => stage.alpha.database.crash()],
  ['it is down', (stage: Stage) => stage.alpha.crash()],
])('R41: the silence of a service proves no abort if %s', async (_, fault) => {
  const { stage, id, verdict } = await restoreAfterTransfer('alpha', fault)
  expect(await verdict('txn', 'abort', id, ...signature)).toMatchObject({
    code: exitCodes.unsafe,
    err: expect.stringContaining('The journal of alpha has not been read'),
  })
  expect(await verdict(...apply, '--abort-unapplied', ...signature)).toMatchObject({
    code: exitCodes.failure,
    out: expect.stringMatching(/^leave .*\n +alpha (cannot read its database|has not answered)/),
  })
  expect(stage.beta.database.prepared()).toHaveLength(1)
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R41: an abort is refused while a running participant has not shown its journal', async () => {
  const { stage, id, verdict } = await restoreAfterTransfer('alpha', ({ wire }) => wire.lose('sweep'))
  stage.wire.lose('journalAnswer from alpha')
  expect(await verdict('txn', 'abort', id, ...signature)).toMatchObject({
    code: exitCodes.unsafe,
    err: expect.stringContaining('The journal of alpha has not been read'),
  })
  expect(stage.beta.database.prepared()).toHaveLength(1)
})

test('R41: an abort is refused if the leader does not reply to the request for the journals', async () => {
  const { stage, id, verdict } = await restoreAfterTransfer('alpha', ({ wire }) => wire.lose('sweep'))
  stage.wire.lose('journalsRead')
  expect((await verdict('txn', 'abort', id, ...signature)).code).toBe(exitCodes.unavailable)
  expect(stage.beta.database.prepared()).toHaveLength(1)
})

test('R41: a committed row proves a commit, which is shown first, and applied once', async () => {
  const { stage, id, verdict } = await restoreAfterTransfer('alpha', ({ wire }) => wire.lose('sweep'))
  expect((await verdict('txn', 'abort', id, ...signature)).err).toContain('alpha has committed it')
  expect(await verdict(...apply)).toMatchObject({ code: exitCodes.unsafe, out: expect.stringMatching(/^commit /) })
  await stage.pass(5_000)
  expect(stage.beta.database.prepared()).toHaveLength(1)
  const { code, out } = await verdict(...apply, ...signature, '--json')
  expect([code, JSON.parse(out).transactions]).toMatchObject([
    0,
    [{ id, outcome: 'committed', isDone: true, isProven: true }],
  ])
  await stage.until(() => stage.beta.balance() === 110)
  expect(await verdict(...apply, ...signature)).toMatchObject({
    code: 0,
    out: expect.stringContaining('No transaction is waiting'),
  })
})

test('R41: a transaction that no service has applied is aborted only on request', async () => {
  const { stage, id, verdict } = await restoreAfterTransfer('nobody')
  expect((await verdict(...apply, ...signature)).code).toBe(exitCodes.failure)
  await stage.pass(5_000)
  expect(stage.beta.database.prepared()).toHaveLength(1)
  stage.allowSecondOutcome(id)
  expect((await verdict(...apply, '--abort-unapplied', ...signature)).code).toBe(exitCodes.ok)
  await stage.rest()
  expect(stage.balances()).toEqual({ alpha: 100, beta: 100 })
})

test('R41: the plan marks an abort without proof, and says that its client may have seen a commit', async () => {
  const { id, verdict } = await restoreAfterTransfer('nobody')
  const { code, out } = await verdict(...apply, '--abort-unapplied')
  expect(code).toBe(exitCodes.unsafe)
  expect(out).toMatch(/^abort .*\(abort without proof\)\n.*its client may have been told that it committed/)
  expect(out).toContain('if a service that the group does not know has committed it')
  const { transactions } = JSON.parse((await verdict(...apply, '--abort-unapplied', '--json')).out)
  expect(transactions).toMatchObject([{ id, outcome: 'aborted', isProven: false }])
})

/** Commits a transfer, whose record the group then deletes. Until `endLoss`, alpha keeps its row. */
async function forgottenTransfer() {
  const stage = await Stage.set({ retention: { keptEpochs: 3, epochMs: 1_000 } })
  const run = stage.client.transfer('alpha', 'beta')
  await stage.until(() => run.done)
  const { id } = run
  const endLoss = stage.wire.lose('sweep from alpha')
  await stage.until(() => stage.group.status().horizon >= parseId(id).epoch && stage.group.record(id) === undefined)
  return { stage, id, endLoss, verdict: commandLine(stage) }
}

async function restoreVolume(stage: Stage): Promise<void> {
  stage.beta.database.restoreVolume({ kind: 'from-last', record: 'commit-prepared' })
  await stage.until(() => stage.group.status().troubles.some(({ kind }) => kind === 'quarantined'))
}

test('R41: a row that was deleted after its retention proves no abort of a branch in quarantine', async () => {
  const { stage, id, endLoss, verdict } = await forgottenTransfer()
  endLoss()
  await stage.until(() => stage.alpha.database.rows().every((row) => row.id !== id), 600_000)
  await restoreVolume(stage)
  expect(await verdict(...apply, '--abort-unapplied', ...signature)).toMatchObject({
    code: exitCodes.failure,
    out: expect.stringContaining('such traces may have expired'),
  })
  expect(stage.beta.database.prepared()).toHaveLength(1)
})

test('R41: a branch in quarantine is committed if another service still has its row', async () => {
  const { stage, verdict } = await forgottenTransfer()
  await restoreVolume(stage)
  expect(await verdict(...apply, ...signature)).toMatchObject({ code: 0, out: expect.stringContaining('Decided 1') })
  expect(stage.balances()).toEqual({ alpha: 90, beta: 110 })
})

test('R41: the leader passes no outcome on for a branch that its log can still decide', async () => {
  const stage = await Stage.set()
  stage.wire.lose('vote from beta')
  stage.client.transfer('alpha', 'beta', { budgetMs: 60_000 })
  await stage.until(() => stage.alpha.database.prepared().length === 1)
  const id = stage.wire.idOf('commit from client')
  const { digest, token } = stage.alpha.database.prepared()[0]?.name ?? expect.unreachable()
  const finish = {
    participant: participantName('alpha'),
    id,
    digest,
    token,
    outcome: 'committed',
    by: 'alice',
    because: 'a guess',
  } as const
  const answers = stage.wire.request('admin', under.operate(stage.group.id, ownerName('admin')), {
    type: 'readJournals',
    n: 1,
    ids: [id],
    finish,
  })
  await stage.pass(1_000)
  expect([answers[0]?.type, stage.alpha.balance()]).toEqual(['journalsRead', 100])
})

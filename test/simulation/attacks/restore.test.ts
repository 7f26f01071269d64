import type { TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { exitCodes } from '../../../packages/admin/src/process/exit-codes.ts'
import type { UnaccountedTransactions } from '../../../packages/cli/src/commands/backup-commands.ts'
import { commandLine } from './command-line.ts'
import { Stage } from './stage.ts'

const retention = { keptEpochs: 30, epochMs: 1_000 }
/** Longer than a restored group waits for reports of commits before it lets an operator decide. */
const evidenceWaitMs = 150_000
const paidOnce = { alpha: 90, beta: 110, gamma: 100, delta: 100 }
const signature = ['--by', 'alice', '--because', 'the group was restored', '--yes']

/**
 * Two clients use one kept id for different calls. The first run, from gamma to delta, is prepared at `holders`
 * when these, its client and its leader crash. The second run, from alpha to beta, commits. Then the group is lost, and
 * is restored from a backup that has this commit.
 */
async function restoreWithLosingRun(...holders: string[]): Promise<{ stage: Stage; id: TransactionId }> {
  const stage = await Stage.set({ retention, services: { alpha: {}, beta: {}, gamma: {}, delta: {} } })
  const other = await stage.anotherClient('other')
  const id = stage.client.verdict.newId()
  const faults = [stage.wire.lose('vote'), stage.wire.lose('prepare to delta', () => !holders.includes('delta'))]
  stage.client.submit('gamma', 'delta', { id })
  await stage.until(() => holders.every((name) => stage.service(name).database.prepared().length === 1))
  stage.client.process.crash()
  for (const name of ['gamma', 'delta']) stage.service(name).crash()
  await stage.newLeader(stage.group.crashLeader())
  for (const endFault of faults) endFault()
  const winner = other.submit('alpha', 'beta', { id })
  await stage.until(() => winner.done && stage.group.record(id)?.settled === true)
  expect(winner.result).toBe('committed')
  await stage.pass(1_000)
  await stage.group.loseAndRestore(retention.epochMs)
  expect(stage.group.record(id)?.outcome).toBe('committed')
  return { stage, id }
}

/** Starts the participants of the losing run only after the restored group has deleted the record of the commit. */
async function returnAfterRetention(stage: Stage, id: TransactionId): Promise<void> {
  await stage.until(() => stage.group.record(id) === undefined)
  for (const name of ['gamma', 'delta']) stage.service(name).restart()
  await stage.pass(evidenceWaitMs)
}

function preparedCount(stage: Stage): number {
  return ['gamma', 'delta'].flatMap((name) => stage.service(name).database.prepared()).length
}

test('R13, R17: a restored group that has the commit of an id rolls back the branches of another run with different calls', async () => {
  const { stage } = await restoreWithLosingRun('gamma', 'delta')
  await stage.rest()
  expect(stage.balances()).toEqual(paidOnce)
})

test('R13, R17: after a restored group has deleted that commit, reconcile warns, and the losing run stays prepared until an operator aborts it', async () => {
  const { stage, id } = await restoreWithLosingRun('gamma', 'delta')
  await returnAfterRetention(stage, id)
  const verdict = commandLine(stage)
  const { unaccounted } = JSON.parse((await verdict('group', 'reconcile', '--json')).out) as UnaccountedTransactions
  expect(unaccounted).toMatchObject([{ id, heldBy: ['delta', 'gamma'], mayBeForgotten: true }])
  expect([preparedCount(stage), stage.balances()]).toEqual([2, paidOnce])
  stage.allowSecondOutcome(id)
  expect((await verdict('txn', 'abort', id, '--data-checked', ...signature)).code).toBe(exitCodes.ok)
  await stage.until(() => preparedCount(stage) === 0)
  expect(stage.balances()).toEqual(paidOnce)
})

test('R13, R17: txn commit without --partly refuses a losing run that only one of its participants has prepared', async () => {
  const { stage, id } = await restoreWithLosingRun('gamma')
  await returnAfterRetention(stage, id)
  const { code, err } = await commandLine(stage)('txn', 'commit', id, '--data-checked', ...signature)
  expect(code).not.toBe(exitCodes.ok)
  expect(err).toContain('--partly')
  expect([preparedCount(stage), stage.balances()]).toEqual([1, paidOnce])
})

test.each([['abort'], ['commit', '--partly'], ['commit', '--partly', '--against-log']])(
  'R16: txn %s refuses a transaction whose record may have expired, until the operator confirms that risk',
  async (...command) => {
    const { stage, id } = await restoreWithLosingRun('gamma', 'delta')
    await returnAfterRetention(stage, id)
    const { code, err } = await commandLine(stage)('txn', ...command, id, ...signature)
    expect([code, err]).toEqual([exitCodes.unsafe, expect.stringContaining('--data-checked')])
    await stage.pass(5_000)
    expect([preparedCount(stage), stage.balances()]).toEqual([2, paidOnce])
  },
)

// The restored group has no trace of the winning run any more, so it takes the operator's decision about the losing run
// for the outcome of the id.
test.each([
  { command: ['abort'], result: 'aborted', balances: paidOnce },
  // The id now has the calls of the losing run, so the rerun is refused.
  { command: ['commit', '--partly'], result: 'refused', balances: { ...paidOnce, gamma: 90, delta: 110 } },
])(
  'R13, R17: known limit: txn $command.0 of the losing run replaces the deleted commit of the id',
  async ({ command, result, balances }) => {
    const { stage, id } = await restoreWithLosingRun('gamma', 'delta')
    await returnAfterRetention(stage, id)
    stage.allowSecondOutcome(id)
    await commandLine(stage)('txn', ...command, id, '--data-checked', ...signature)
    await stage.until(() => preparedCount(stage) === 0)
    const rerun = (await stage.anotherClient('third')).submit('alpha', 'beta', { id })
    await stage.until(() => rerun.done)
    expect([rerun.result, stage.balances()]).toEqual([result, balances])
  },
)

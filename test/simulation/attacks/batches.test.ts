import { parseId, type TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { Stage } from './stage.ts'

/**
 * Begins a transfer beside two others, and keeps back all votes of beta. The leader will therefore hold the transfer's
 * decision. `batches` collects the sizes of the batches.
 */
function transferInCompany(stage: Stage, id: TransactionId) {
  const batches: number[] = []
  stage.group.onEvent((_, event) => {
    if (event.kind === 'batched') batches.push(event.count)
  })
  const ownVote = stage.wire.hold('vote from beta', ({ message }) => 'id' in message && message.id === id)
  const otherVotes = stage.wire.hold('vote from beta', ({ message }) => 'id' in message && message.id !== id)
  const run = stage.client.transfer('alpha', 'beta', { id, budgetMs: 9_000 })
  for (const key of ['b', 'c']) stage.client.transfer('alpha', 'beta', { key, amount: 0, budgetMs: 9_000 })
  return { run, ownVote, otherVotes, batches }
}

test('R11, R37: the horizon does not overtake a held decision', async () => {
  const stage = await Stage.set({ retention: { keptEpochs: 30, epochMs: 1_000 } })
  const id = stage.client.verdict.newId() as TransactionId
  await stage.until(() => stage.group.status().epoch === parseId(id).epoch + 29)
  const { run, ownVote, otherVotes, batches } = transferInCompany(stage, id)
  await stage.until(() => run.done)
  expect([run.result, batches]).toEqual(['aborted', [1]])
  ownVote.release()
  otherVotes.release()
  await stage.rest()
  expect(stage.group.record(id)).toMatchObject({ outcome: 'aborted' })
})

/** Returns while the leader holds the decision to commit a transfer. */
async function holdCommit() {
  const stage = await Stage.set()
  const id = stage.client.verdict.newId() as TransactionId
  const transfer = transferInCompany(stage, id)
  await stage.until(() => stage.group.status().underway === 3)
  await stage.pass(100)
  transfer.ownVote.release()
  await stage.until(() => (stage.group.status().collecting ?? []).some(({ waitingFor }) => waitingFor.length === 0))
  return { stage, id, ...transfer }
}

test('R37: a leader that shuts down completes its held decisions', async () => {
  const { stage, id, batches } = await holdCommit()
  stage.wire.lose('vote') // so that the next leader cannot decide
  const leader = stage.group.running().find((coordinator) => coordinator.status().role === 'leader')
  const successors = stage.group.running().filter((coordinator) => coordinator !== leader)
  void leader?.stop()
  await stage.pass(1_000)
  expect(successors.map((coordinator) => coordinator.record(id)?.outcome)).toEqual(['committed', 'committed'])
  expect(batches).toEqual([1])
})

test('R6, R37: the next leader decides a transaction whose held decision was lost in a crash', async () => {
  const { stage, run, otherVotes, batches } = await holdCommit()
  stage.group.crashLeader()
  expect(batches).toEqual([])
  otherVotes.release()
  await stage.until(() => run.done)
  await stage.rest()
  expect([run.result, stage.balances()]).toEqual(['committed', { alpha: 90, beta: 110 }])
})

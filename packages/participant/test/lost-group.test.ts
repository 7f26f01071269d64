import { digestOf, type Epoch, encodePacket, type GroupId } from '@verdict/protocol'
import type { JournalQuery } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { calledList, group, id, instanceOf, me, otherGroup, tokenOf } from './names.ts'
import { of, TestEnvironment } from './test-environment.ts'

const branch = { id, digest: digestOf(id, calledList(instanceOf(9), tokenOf(9), 1)), token: tokenOf(9) }

/** Instances that have found a prepared branch of `group`. */
async function inDoubt(sweepMs: number, instances = 2): Promise<TestEnvironment> {
  const env = await TestEnvironment.set({ sweepMs }, 0)
  env.store.prepared.set(id, { ...branch, writes: ['a'], history: 'same' })
  for (let n = 1; n <= instances; n += 1) await env.start(`payments-${n}`)
  return env
}

async function announce(env: TestEnvironment, from: GroupId, readJournals?: JournalQuery): Promise<void> {
  const news = { type: 'announce', term: 1, epoch: 1 as Epoch, horizon: 0 as Epoch } as const
  env.sendBytes(
    of.news(from),
    encodePacket({ request: 0, message: { ...news, ...(readJournals && { readJournals }) } }),
  )
  await env.advance()
}

/** The number of instances that still ask for the outcome once `afterMs` have passed. */
async function countInquirers(env: TestEnvironment, afterMs: number): Promise<number> {
  await env.advance(afterMs)
  env.groupMessages.length = 0
  await env.advance(60_000)
  return new Set(env.groupMessages.flatMap((message) => (message.type === 'inquiry' ? [message.instance] : []))).size
}

test('a branch of a lost group is no longer in doubt as soon as reconcile has committed it', async () => {
  const env = await inDoubt(600_000, 1)
  expect(await countInquirers(env, 0)).toBe(1)
  const finish = { ...branch, participant: me, outcome: 'committed', by: 'alice', because: 'a test' } as const
  await announce(env, otherGroup, { n: 1, ids: [id], finish })
  expect([env.store.effects, await countInquirers(env, 0)]).toEqual([['a'], 0])
})

test('all instances forget a branch of a lost group once it is committed, and not before', async () => {
  const env = await inDoubt(1_000)
  await announce(env, otherGroup)
  expect(await countInquirers(env, 3_000)).toBe(2)
  await env.store.resource().finish(branch, 'committed')
  expect(await countInquirers(env, 3_000)).toBe(0)
})

test('R16: a manually committed branch stays in doubt if its own group has announced itself last', async () => {
  const env = await inDoubt(1_000)
  await announce(env, otherGroup)
  await announce(env, group)
  await env.store.resource().finish(branch, 'committed')
  expect(await countInquirers(env, 3_000)).toBe(2)
})

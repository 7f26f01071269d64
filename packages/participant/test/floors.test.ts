import { digestOf, type Epoch, type SweepAnswer } from '@verdict/protocol'
import { expect, test } from 'vitest'
import {
  calledList,
  digestNumber,
  group,
  id,
  idOf,
  loneList,
  loneOneShotList,
  oneShotList,
  otherGroup,
  tokenOf,
} from './names.ts'
import { TestEnvironment, writing } from './test-environment.ts'

const settings = { collectSpreadMs: 100, inquiryPauseMs: 500 }
const epoch = 7 // of all ids

/** The group sends its horizon, as in each message. */
function announce(env: TestEnvironment, horizon: number, from = group): void {
  const news = { type: 'announce', term: 1, epoch: (horizon + 10) as Epoch, horizon: horizon as Epoch } as const
  env.send(`verdict.v1.news.${from}`, news)
}

function answer(env: TestEnvironment, how: 'forgotten' | 'kept', from = group): void {
  const answers: SweepAnswer['answers'] = [{ id, answer: how }]
  env.control({ type: 'sweepAnswer', answers, horizon: epoch as Epoch }, env.instance(), from)
}

/** An environment whose store has a committed row. */
async function committed(mode: 'lone' | 'logged' = 'logged'): Promise<TestEnvironment> {
  const env = await TestEnvironment.set(settings)
  env.store.rows.set(id, { state: 'committed', mode, digest: digestNumber(1), token: tokenOf(1) })
  return env
}

test('the horizon in any control message becomes the floor of the resource', async () => {
  const env = await TestEnvironment.set(settings)
  env.control({
    type: 'inquiryAnswer',
    answers: [{ id, digest: digestNumber(1), answer: 'pending' }],
    horizon: 3 as Epoch,
  })
  await env.advance(200)
  expect([...env.store.floors]).toEqual([[group, 3]])
  announce(env, 5)
  await env.advance(200)
  expect([...env.store.floors]).toEqual([[group, 5]])
  expect(env.store.log.filter((method) => method === 'raiseFloor')).toHaveLength(2)
})

test('a floor that the resource could not raise is raised later', async () => {
  const env = await TestEnvironment.set(settings)
  env.store.script('raiseFloor', new Error('the store is down'))
  announce(env, 5)
  await env.advance(1_000)
  expect([...env.store.floors]).toEqual([[group, 5]])
  expect(env.count('failed')).toBe(1)
})

test('a first call under an old id is refused, and opens nothing', async () => {
  const env = await TestEnvironment.set(settings)
  announce(env, epoch)
  await env.advance()
  env.call({ operation: 'write' }, { value: 'a' })
  await env.advance()
  expect(env.results).toMatchObject([{ kind: 'refused', reason: { code: 'expired', retryable: true } }])
  expect(env.store.log).not.toContain('open')
})

test('an old one-shot is refused, and opens nothing; one that is prepared already repeats its vote', async () => {
  const env = await TestEnvironment.set(settings)
  const operations = [writing('a')]
  env.prepare(oneShotList(operations), { operations })
  await env.advance()
  announce(env, epoch)
  await env.advance(200)
  await env.start('payments-2') // which remembers neither, and finds the floor in the store
  env.prepare(oneShotList(operations), { operations, to: env.instance(2) })
  env.prepare(oneShotList(operations), { operations, id: idOf(2) })
  await env.advance()
  const votes = (of: typeof id): string[] =>
    env.sent('vote').flatMap((vote) => (vote.id === of ? [vote.vote.kind] : []))
  expect(votes(id)).toEqual(['prepared', 'prepared'])
  expect(votes(idOf(2))).toEqual(['refused'])
  expect(env.store.log.filter((method) => method === 'open')).toHaveLength(1)
})

test('a branch that grew too old while it was open is refused by the resource, and votes so', async () => {
  const env = await TestEnvironment.set(settings)
  const token = await env.opened()
  env.store.floors.set(group, epoch as Epoch) // another instance received it first
  env.prepare(calledList(env.instance(), token, 1), { to: env.instance() })
  await env.advance()
  expect(env.sent('vote')).toMatchObject([{ vote: { kind: 'refused', reason: { code: 'expired' } } }])
  expect(env.store.prepared.size).toBe(0)
  expect(env.store.open.size).toBe(0)
})

test('an old abort is acknowledged without a tombstone: the floor protects as well', async () => {
  const env = await TestEnvironment.set(settings)
  announce(env, epoch)
  await env.advance(200)
  env.outcome('aborted', oneShotList([writing('a')]), undefined)
  await env.advance()
  expect(env.sent('ack')).toMatchObject([{ id, applied: 'aborted' }])
  expect(env.store.rows.size).toBe(0)
})

test('an old one-phase commit gets the reply expired, and leaves no tombstone', async () => {
  const env = await TestEnvironment.set(settings)
  announce(env, epoch)
  await env.advance(200)
  const operations = [writing('a')]
  env.commitOnePhase(loneOneShotList(operations), { operations })
  await env.advance()
  expect(env.decided).toEqual([{ kind: 'expired' }])
  expect(env.store.log).not.toContain('open')
  expect(env.store.rows.size).toBe(0)
})

test('a one-phase commit that grew too old while its branch was open gets the reply expired, not aborted', async () => {
  const env = await TestEnvironment.set(settings)
  const token = await env.opened()
  env.store.floors.set(group, epoch as Epoch)
  env.commitOnePhase(loneList(env.instance(), token, 1), { to: env.instance() })
  await env.advance()
  expect(env.decided).toEqual([{ kind: 'expired' }])
  expect([env.store.effects, env.store.rows.size]).toEqual([[], 0])
})

test('rows of one-phase commits below the floor are deleted without asking a group', async () => {
  const env = await committed('lone')
  announce(env, epoch)
  await env.advance(200)
  expect(env.store.rows.size).toBe(0)
  expect(env.sent('sweep')).toEqual([])
})

test('tombstones below the floor are deleted; a committed row only once its group has deleted its record', async () => {
  const env = await committed()
  env.store.rows.set(idOf(2), { state: 'aborted' })
  announce(env, epoch)
  await env.advance(200)
  expect([...env.store.rows.keys()]).toEqual([id])
  const digest = digestNumber(1)
  const token = tokenOf(1)
  expect(env.sent('sweep')).toMatchObject([{ instance: env.instance(), rows: [{ id, digest, token }] }])
  answer(env, 'kept')
  await env.advance(200)
  expect([...env.store.rows.keys()]).toEqual([id])
  await env.advance(500)
  expect(env.sent('sweep').length).toBeGreaterThan(1)
  answer(env, 'forgotten')
  await env.advance(200)
  expect(env.store.rows.size).toBe(0)
  expect(env.servings[0]?.counters.forgotten).toBe(2)
})

test('the answer of another group deletes nothing', async () => {
  const env = await committed()
  announce(env, epoch)
  await env.advance(200)
  answer(env, 'forgotten', otherGroup)
  await env.advance(200)
  expect(env.store.rows.size).toBe(1)
  expect(env.servings[0]?.counters.rejected).toBe(1)
})

test('of several instances that receive a horizon one deletes the rows', async () => {
  const env = await TestEnvironment.set(settings, 3)
  announce(env, epoch)
  await env.advance(200)
  expect(env.store.log.filter((method) => method === 'raiseFloor')).toHaveLength(3)
  expect(env.store.log.filter((method) => method === 'collect')).toHaveLength(1)
})

test('an instance that starts deletes rows below the floors that it finds', async () => {
  const env = await TestEnvironment.set(settings)
  env.store.floors.set(group, epoch as Epoch)
  env.store.rows.set(id, { state: 'aborted' })
  await env.start('payments-2')
  await env.advance(200)
  expect(env.store.rows.size).toBe(0)
})

test('a branch that was prepared long ago is rolled back when the group has deleted its record, unless the history changed', async () => {
  for (const history of ['same', 'changed'] as const) {
    const env = await TestEnvironment.set({ ...settings, inquireAfterMs: 100, inquirySpreadMs: 100, sweepMs: 100 })
    const list = calledList(env.instance(), tokenOf(9), 1)
    const digest = digestOf(id, list)
    env.store.prepared.set(id, { id, digest, token: tokenOf(9), writes: ['a'], history })
    await env.advance(1_000)
    expect(env.sent('inquiry').length).toBeGreaterThan(0)
    env.control({ type: 'inquiryAnswer', answers: [{ id, digest, answer: 'expired' }], horizon: epoch as Epoch })
    await env.advance(500)
    expect(env.store.prepared.size).toBe(history === 'same' ? 0 : 1)
    expect([...env.store.floors]).toEqual([[group, epoch]])
    expect(env.count('quarantined') > 0).toBe(history === 'changed')
  }
})

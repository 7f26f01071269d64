import { digestOf, type Epoch, encodePacket, type InquiryAnswer } from '@verdict/protocol'
import { expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import type { Serving } from '../src/index.ts'
import { calledList, group, id, idOf, instanceOf, tokenOf } from './names.ts'
import { of, TestEnvironment } from './test-environment.ts'

const settings = { inquireAfterMs: 1_000, drainMs: 100 }
const list = calledList(instanceOf(9), tokenOf(9), 1)

function prepare(env: TestEnvironment, one: typeof id): void {
  const key = { id: one, digest: digestOf(one, list), token: tokenOf(9) }
  env.store.prepared.set(one, { ...key, writes: ['a'], history: 'same' })
}

/** An environment in which one instance starts with a migration, and the result of that start. */
async function starting(
  migrate: () => unknown,
  prepared = [id],
): Promise<{ env: TestEnvironment; outcomes: (Serving | Error)[] }> {
  const env = await TestEnvironment.set(settings, 0)
  for (const id of prepared) prepare(env, id)
  const outcomes: (Serving | Error)[] = []
  const process = env.simulation.process('payments-1', async (world) => {
    const serving = env.define().serve({ world, settings, migrate })
    outcomes.push(await serving.catch((error: Error) => error))
  })
  process.start()
  await env.advance(3_000)
  return { env, outcomes }
}

test('while a service migrates, branches left prepared are ended, and no call is accepted', async () => {
  const lock = Promise.withResolvers<void>()
  const { env, outcomes } = await starting(() => lock.promise)
  env.call({ operation: 'write', id: idOf(2) }, { value: 'early' })
  const [inquirer] = env.groupMessages.flatMap((message) => (message.type === 'inquiry' ? [message.instance] : []))
  const answers: InquiryAnswer['answers'] = [{ id, digest: digestOf(id, list), answer: 'committed', token: tokenOf(9) }]
  env.control({ type: 'inquiryAnswer', answers, horizon: 0 as never }, inquirer)
  await env.advance()
  expect(env.store.effects).toEqual(['a'])
  expect(env.answers).toEqual([])
  expect(outcomes).toEqual([])

  lock.resolve()
  await env.advance(300)
  expect(outcomes).toMatchObject([{ instance: inquirer }])
  await env.opened('late', { id: idOf(3) })
})

test('the sweep before a migration also lists branches that were prepared a moment ago', async () => {
  const { env } = await starting(() => undefined)
  expect(env.store.minAgesMs[0]).toBe(0)
})

test('a migration waits for the branches that were prepared at the start, and for no later one', async () => {
  using warned = collectWarnings()
  const migrate = vi.fn()
  const { env, outcomes } = await starting(migrate, [id, idOf(2)])
  prepare(env, idOf(3))
  env.store.prepared.delete(id)
  await env.advance(120_000)
  expect(migrate).not.toHaveBeenCalled()
  expect(warned.messages).toEqual([expect.stringContaining(`waits for the prepared transactions ${id}, ${idOf(2)},`)])
  env.store.prepared.delete(idOf(2))
  await env.advance(300)
  expect(migrate).toHaveBeenCalledOnce()
  expect(outcomes).toMatchObject([{ isReady: true }])
})

test('an instance whose migration waits answers the queries of an operator about its journal', async () => {
  const { env } = await starting(vi.fn())
  const news = { type: 'announce', term: 1, epoch: 1 as Epoch, horizon: 0 as Epoch } as const
  env.sendBytes(of.news(group), encodePacket({ request: 0, message: { ...news, readJournals: { n: 1, ids: [id] } } }))
  await env.advance()
  expect(env.groupMessages).toContainEqual(
    expect.objectContaining({ entries: [expect.objectContaining({ id, state: 'prepared' })] }),
  )
})

test('a slow migration warns of a later branch, which may hold its locks', async () => {
  using warned = collectWarnings()
  const { env } = await starting(() => new Promise(() => undefined), [])
  prepare(env, id)
  await env.advance(10_000)
  expect(warned.messages).toEqual([expect.stringContaining(`for the locks of the prepared transaction ${id}.`)])
})

test('serve throws the error of a migration, and the instance stops', async () => {
  const { env, outcomes } = await starting(() => Promise.reject(new Error('no such column')), [])
  expect(outcomes).toMatchObject([{ message: 'no such column' }])
  expect(env.store.log.at(-1)).toBe('stop')
})

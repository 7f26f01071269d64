import { digestOf, type InquiryAnswer } from '@verdict/protocol'
import { expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import type { Serving } from '../src/index.ts'
import { calledList, id, idOf, instanceOf, tokenOf } from './names.ts'
import { TestEnvironment } from './test-environment.ts'

const settings = { inquireAfterMs: 1_000, drainMs: 100 }
const list = calledList(instanceOf(9), tokenOf(9), 1)

/** An environment in which one instance starts with a migration, and the result of that start. */
async function starting(
  migrate: () => unknown,
  prepared = [id],
): Promise<{ env: TestEnvironment; outcomes: (Serving | Error)[] }> {
  const env = await TestEnvironment.set(settings, 0)
  for (const id of prepared)
    env.store.prepared.set(id, { id, digest: digestOf(id, list), token: tokenOf(9), writes: ['a'], history: 'same' })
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
  await env.advance()
  expect(outcomes).toMatchObject([{ instance: inquirer }])
  await env.opened('late', { id: idOf(3) })
})

test('the sweep before a migration also lists branches that were prepared a moment ago', async () => {
  const { env } = await starting(() => undefined)
  expect(env.store.minAgesMs[0]).toBe(0)
})

test('the warning about a branch without an outcome precedes the migration, which may block the process', async () => {
  using warned = collectWarnings()
  const migrate = vi.fn(() => warned.messages.join())
  await starting(migrate)
  expect(migrate).toHaveReturnedWith(expect.stringContaining(`the prepared transaction ${id}`))
})

test('the warning names every prepared branch, and says that the migration may miss their rows', async () => {
  using warned = collectWarnings()
  await starting(() => undefined, [id, idOf(2)])
  expect(warned.messages).toEqual([expect.stringContaining(`the prepared transactions ${id}, ${idOf(2)}.`)])
  expect(warned.messages[0]).toContain('check afterwards for rows that it has missed')
})

test('serve throws the error of a migration, and the instance stops', async () => {
  const { env, outcomes } = await starting(() => Promise.reject(new Error('no such column')))
  expect(outcomes).toMatchObject([{ message: 'no such column' }])
  expect(env.store.log.at(-1)).toBe('stop')
})

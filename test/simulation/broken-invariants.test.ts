// Forces assertions to fail, and checks what each failure stops.
import type { Transaction } from '@verdict/client'
import { InvariantError } from '@verdict/raft'
import { afterEach, expect, test, vi } from 'vitest'
import { advanceBranch } from '../../packages/participant/src/core/branch.ts'
import { calledList } from '../../packages/participant/test/names.ts'
import { TestEnvironment } from '../../packages/participant/test/test-environment.ts'
import { command, Scene } from '../../packages/raft/test/scene.ts'
import type { ServiceContract } from './attacks/service.ts'
import { Stage } from './attacks/stage.ts'

/** The next assertion whose text matches fails, once. */
const forced = vi.hoisted((): { what?: RegExp | undefined } => ({}))

vi.mock('../../packages/runtime/src/invariant.ts', async (load) => {
  const original = await load<typeof import('../../packages/runtime/src/invariant.ts')>()
  const invariant = (condition: boolean, what: string): void => {
    const isForced = forced.what?.test(what) === true
    if (isForced) forced.what = undefined
    if (isForced || !condition) throw original.brokenInvariant(what)
  }
  return { ...original, invariant }
})
vi.mock('../../packages/participant/src/core/branch.ts', async (load) => {
  const original = await load<typeof import('../../packages/participant/src/core/branch.ts')>()
  return { ...original, advanceBranch: vi.fn(original.advanceBranch) }
})

afterEach(() => {
  forced.what = undefined
})

test('a failed assertion of the queue rejects one transaction before it begins, and the others commit', async () => {
  const stage = await Stage.set()
  const work = (tx: Transaction): unknown => tx.on<ServiceContract>('alpha').add({ key: 'a', amount: 1 })
  const results: string[] = []
  const begin = (): void =>
    void stage.client.verdict.transaction(work).then(
      () => results.push('committed'),
      (error: Error) => results.push(error.name),
    )
  const calls = stage.wire.hold('call to alpha')
  begin()
  await stage.pass(10)
  forced.what = /newest turns/
  begin()
  await stage.pass(10)
  begin()
  calls.release()
  await stage.until(() => results.length === 3)
  await stage.rest()
  expect([results, stage.alpha.balance()]).toEqual([['InvariantError', 'committed', 'committed'], 102])
})

test.for(['committed', 'aborted'] as const)(
  'a branch that has voted stays prepared after a failed assertion, and is then %s',
  async (outcome) => {
    const env = await TestEnvironment.set()
    const token = await env.opened()
    const list = calledList(env.instance(), token, 1)
    env.prepare(list, { to: env.instance() })
    await env.advance()
    vi.mocked(advanceBranch).mockImplementationOnce(() => {
      throw new InvariantError('forced')
    })
    env.prepare(list, { to: env.instance() })
    await env.advance()
    expect(env.events).toContainEqual(expect.objectContaining({ kind: 'trouble', trouble: 'poisoned' }))
    expect(env.store.log).not.toContain('rollback')
    env.prepare(list, { to: env.instance() })
    await env.advance()
    expect(env.sent('vote').map(({ vote }) => vote.kind)).toEqual(['prepared', 'prepared'])

    env.outcome(outcome, list, token)
    await env.advance()
    expect(env.sent('ack')).toMatchObject([{ applied: outcome }])
  },
)

test.for(['raft', 'paxos'] as const)('a failed assertion of %s stops its replica', async (consensus) => {
  const scene = new Scene(1, {}, undefined, 7, consensus)
  const { replica } = await scene.leader()
  forced.what = /follows entry/
  const results = [
    ...(await scene.outcomes([replica.propose(command('a'))])),
    ...(await scene.outcomes([replica.propose(command('b'))])),
  ]
  expect(scene.events.at(-1)).toMatchObject({ kind: 'failed', error: expect.any(InvariantError) })
  expect(results).toEqual([expect.any(Error), expect.objectContaining({ name: 'NotLeaderError' })])
})

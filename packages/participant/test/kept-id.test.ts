import { digestOf, type TransactionId } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { calledList, idempotencyKeyOf, idOf, instanceOf, payloadOf, tokenOf } from './names.ts'
import { TestEnvironment } from './test-environment.ts'

const busy = { kind: 'busy' }
const value = { kind: 'value', value: payloadOf({ wrote: 'b' }) }
const id = idempotencyKeyOf(1)
const list = calledList(instanceOf(1), tokenOf(7), 1)

/** Leaves a branch that another instance prepared. */
function leavePrepared({ store }: TestEnvironment, of: TransactionId): void {
  store.prepared.set(of, { id: of, digest: digestOf(of, list), token: tokenOf(7), writes: ['a'], history: 'same' })
}

async function call(env: TestEnvironment, of: TransactionId): Promise<void> {
  env.call({ operation: 'write', id: of }, { value: 'b' })
  await env.advance()
}

describe('a first call with a kept id (rule R17)', () => {
  test('opens a branch when the resource has no row of the id', async () => {
    const env = await TestEnvironment.set()
    await call(env, id)
    expect(env.results).toEqual([value])
  })

  test('gets busy when another run of it is prepared, and opens nothing that waits for its locks', async () => {
    const env = await TestEnvironment.set()
    leavePrepared(env, id)
    await call(env, id)
    expect(env.results).toEqual([busy])
    expect(env.store.log).not.toContain('open')
  })

  test.each(['committed', 'aborted'] as const)('gets busy when another run of it is %s', async (state) => {
    const env = await TestEnvironment.set()
    const row = { mode: 'logged', digest: digestOf(id, list), token: tokenOf(7) } as const
    env.store.rows.set(id, state === 'committed' ? { state, ...row } : { state })
    await call(env, id)
    expect(env.results).toEqual([busy])
    expect(env.store.log).not.toContain('open')
  })

  test('that gets busy frees its slot', async () => {
    const env = await TestEnvironment.set()
    leavePrepared(env, id)
    for (let n = 0; n <= env.store.capacity; n += 1) await call(env, id)
    // No leader answers here, so the calls would wait for the prepared branch.
    for (let n = 1; n <= env.store.capacity; n += 1) await env.opened('a', { id: idOf(n), waitForCommits: 'never' })
    expect(env.store.open.size).toBe(env.store.capacity)
  })

  test('is refused as retryable when the journal cannot be read', async () => {
    const env = await TestEnvironment.set()
    env.store.script('look', new Error('no connection'))
    await call(env, id)
    expect(env.results).toMatchObject([{ kind: 'refused', reason: { code: 'resource-refused', retryable: true } }])
    expect(env.store.open.size).toBe(0)
  })

  test('opens nothing if its branch was cancelled while the journal was read', async () => {
    const env = await TestEnvironment.set({ drainMs: 100 })
    const look = env.store.hold('look')
    await call(env, id)
    void env.servings[0]?.stop()
    await env.advance(200)
    look()
    await env.advance()
    expect(env.results).toMatchObject([{ kind: 'refused', reason: { code: 'draining' } }])
    expect(env.store.log).not.toContain('open')
  })
})

test('a first call without a kept id does not read the journal first', async () => {
  const env = await TestEnvironment.set()
  leavePrepared(env, idOf(1))
  await call(env, idOf(1))
  expect(env.results).toEqual([value])
  expect(env.store.log).not.toContain('look')
})

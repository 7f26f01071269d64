import { digestOf, type Operation } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { id, instanceOf, loneList, loneOneShotList, payloadOf, tokenOf } from './names.ts'
import { declared, lying, reading, TestEnvironment, writing } from './test-environment.ts'

const aborted = (code: string) => ({ kind: 'aborted', reason: expect.objectContaining({ code }) })
const committed = (...values: unknown[]) => ({
  kind: 'committed',
  ...(values.length > 0 && { results: values.map(payloadOf) }),
})
const refusing: Operation = { name: 'refuse', args: payloadOf({ code: 'not-today' }) }
const gated = (gate: string): Operation => ({ name: 'gated', args: payloadOf({ gate }) })

describe('a branch with a request for a one-phase commit', () => {
  test('commits if the token and the number of calls match, with one flush and no message to a group', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    const list = loneList(env.instance(), token, 1)
    env.commitOnePhase(list, { to: env.instance() })
    await env.advance()
    expect(env.decided).toEqual([committed()])
    expect(env.store.log).toEqual(['inDoubt', 'inDoubt', 'open', 'commit'])
    expect(env.store.rows.get(id)).toEqual({ state: 'committed', mode: 'lone', digest: digestOf(id, list), token })
    expect(env.store.effects).toEqual(['a'])
    expect(env.groupMessages).toEqual([])
    expect(env.servings[0]?.counters.committed).toBe(1)
  })

  test('reports its durations in the first reply', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    const list = loneList(env.instance(), token, 1)
    for (let times = 0; times < 2; times += 1) {
      env.commitOnePhase(list, { to: env.instance() })
      await env.advance()
    }
    const answers = env.answers.flatMap(({ message }) => (message.type === 'loneDecided' ? [message.answer] : []))
    expect(answers).toMatchObject([{ took: { runMs: 0, commitMs: 0 } }, { kind: 'committed' }])
    expect(answers[1]).not.toHaveProperty('took')
  })

  test.each([
    ['another token', (env: TestEnvironment) => loneList(env.instance(), tokenOf(9), 1)],
    ['fewer calls', (env: TestEnvironment, token: never) => loneList(env.instance(), token, 2)],
    ['another instance', (_: TestEnvironment, token: never) => loneList(instanceOf(9), token, 1)],
  ])('with %s gets a tombstone before the reply aborted, and holds nothing any more', async (_, listFor) => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    const release = env.store.hold('tombstone')
    env.commitOnePhase(listFor(env, token as never), { to: env.instance() })
    await env.advance()
    expect(env.decided).toEqual([])
    release()
    await env.advance()
    expect(env.decided).toEqual([aborted('unknown-branch')])
    expect(env.store.rows.get(id)).toEqual({ state: 'aborted' })
    expect(env.store.open.size).toBe(0)
    expect(env.store.effects).toEqual([])
  })

  test('that does not exist gets a tombstone, and no late copy of it commits', async () => {
    const env = await TestEnvironment.set()
    env.commitOnePhase(loneList(instanceOf(9), tokenOf(9), 1))
    await env.advance()
    expect(env.decided).toEqual([aborted('unknown-branch')])
    env.call({ operation: 'write' }, { value: 'late' })
    await env.advance()
    expect(env.results).toEqual([{ kind: 'busy' }])
  })

  test('that replied committed does so to every later request, at any instance', async () => {
    const env = await TestEnvironment.set({}, 2)
    const token = await env.opened('a')
    const at = env.servings.findIndex(({ counters }) => counters.opened === 1) + 1
    const list = loneList(env.instance(at), token, 1)
    env.commitOnePhase(list, { to: env.instance(at) })
    await env.advance()
    for (const n of [1, 2]) env.commitOnePhase(list, { to: env.instance(n), again: true })
    await env.advance()
    expect(env.decided).toEqual([committed(), committed(), committed()])
    expect(env.store.effects).toEqual(['a'])
  })

  test('replies once, to the newest request, while it commits', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    const list = loneList(env.instance(), token, 1)
    const release = env.store.hold('commit')
    for (const again of [false, true]) env.commitOnePhase(list, { to: env.instance(), again })
    await env.advance()
    expect(env.decided).toEqual([])
    release()
    await env.advance()
    expect(env.answers.filter(({ message }) => message.type === 'loneDecided')).toMatchObject([{ request: 3 }])
  })

  test('under another list than the committed one replies with no outcome', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    env.commitOnePhase(loneList(env.instance(), token, 1), { to: env.instance() })
    await env.advance()
    env.commitOnePhase(loneList(env.instance(), token, 2), { to: env.instance() })
    await env.advance()
    expect(env.decided).toEqual([committed()])
    expect(env.answers.at(-1)?.message).toMatchObject({ type: 'failure', code: 'conflict' })
  })

  test('that only read ends without a row, and repeats its reply', async () => {
    const env = await TestEnvironment.set()
    env.call({ operation: 'read' }, {})
    await env.advance()
    const [first] = env.answers
    if (first?.message.type !== 'result' || first.message.token === undefined) throw new Error('it was not opened')
    const list = loneList(env.instance(), first.message.token, 1)
    for (let times = 0; times < 2; times += 1) {
      env.commitOnePhase(list, { to: env.instance() })
      await env.advance()
    }
    expect(env.decided).toEqual([{ kind: 'read-only' }, { kind: 'read-only' }])
    expect(env.store.rows.size).toBe(0)
  })
})

describe('the last call of a branch', () => {
  test('may come with the request: it runs once, and commits with the others', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    expect(env.answers).toMatchObject([{ message: { result: { takesLastCall: true } } }])
    const list = loneList(env.instance(), token, 2)
    const release = env.store.hold('commit')
    for (const again of [false, true]) env.commitOnePhase(list, { to: env.instance(), lastCall: writing('b'), again })
    await env.advance()
    release()
    await env.advance()
    env.commitOnePhase(list, { to: env.instance(), lastCall: writing('b'), again: true })
    await env.advance()
    expect(env.decided).toEqual([committed(), committed()])
    expect(env.store.effects).toEqual(['a', 'b'])
  })

  test('is waited for by a copy of the request that arrives while it runs', async () => {
    const env = await TestEnvironment.set()
    const list = loneList(env.instance(), await env.opened('a'), 2)
    for (const again of [false, true]) {
      env.commitOnePhase(list, { to: env.instance(), lastCall: gated('b'), again })
      await env.advance()
    }
    env.gates.open('b')
    await env.advance()
    expect(env.decided).toEqual([committed()])
    expect(env.store.effects).toEqual(['a', 'b'])
  })

  test('closes the branch to further calls while it runs', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    env.commitOnePhase(loneList(env.instance(), token, 2), { to: env.instance(), lastCall: gated('b') })
    await env.advance()
    env.call({ operation: 'write', n: 3, token }, { value: 'c' }, env.instance())
    await env.advance()
    expect(env.results.at(-1)).toMatchObject({ kind: 'refused', reason: { code: 'unknown-branch' } })
    env.gates.open('b')
    await env.advance()
    expect(env.decided).toEqual([committed()])
    expect(env.store.effects).toEqual(['a', 'b'])
  })

  test('that fails aborts the transaction, with its reason', async () => {
    const env = await TestEnvironment.set()
    const list = loneList(env.instance(), await env.opened('a'), 2)
    env.commitOnePhase(list, { to: env.instance(), lastCall: refusing })
    await env.advance()
    expect(env.decided).toEqual([aborted('not-today')])
    expect(env.store.rows.get(id)).toEqual({ state: 'aborted' })
    expect(env.store.effects).toEqual([])
  })

  test.each([
    ['the list does not count', 1, writing('b')],
    ['is missing', 2, undefined],
    ['has another one before it that is missing', 3, writing('b')],
  ])('that %s commits nothing', async (_, calls, lastCall) => {
    const env = await TestEnvironment.set()
    const list = loneList(env.instance(), await env.opened('a'), calls)
    env.commitOnePhase(list, { to: env.instance(), ...(lastCall && { lastCall }) })
    await env.advance()
    expect(env.decided).toEqual([aborted('unknown-branch')])
    expect(env.store.effects).toEqual([])
  })

  test('does not run at an instance without the branch', async () => {
    const env = await TestEnvironment.set()
    env.commitOnePhase(loneList(instanceOf(9), tokenOf(9), 2), { lastCall: writing('b') })
    await env.advance()
    expect(env.decided).toEqual([aborted('unknown-branch')])
    expect(env.store.effects).toEqual([])
  })
})

describe('a one-shot in one phase', () => {
  test('runs, commits, and replies with its values, also to a later request without its operations', async () => {
    const env = await TestEnvironment.set()
    const operations = [writing('a'), writing('b')]
    env.commitOnePhase(loneOneShotList(operations), { operations })
    await env.advance()
    env.commitOnePhase(loneOneShotList(operations), { again: true })
    await env.advance()
    const reply = committed({ wrote: 'a' }, { wrote: 'b' })
    expect(env.decided).toEqual([reply, reply])
    expect(env.store.effects).toEqual(['a', 'b'])
  })

  test('that is repeated after its commit runs no second time', async () => {
    const env = await TestEnvironment.set({}, 2)
    const operations = [writing('a')]
    for (const n of [1, 2, 1]) {
      env.commitOnePhase(loneOneShotList(operations), { operations, to: env.instance(n) })
      await env.advance()
    }
    expect(env.decided).toEqual([committed({ wrote: 'a' }), committed({ wrote: 'a' }), committed({ wrote: 'a' })])
    expect(env.store.effects).toEqual(['a'])
  })

  test('that is refused leaves a tombstone before its reply, and no copy of it commits', async () => {
    const env = await TestEnvironment.set()
    const operations = [writing('a'), refusing]
    env.commitOnePhase(loneOneShotList(operations), { operations })
    await env.advance()
    expect(env.decided).toEqual([aborted('not-today')])
    expect(env.store.rows.get(id)).toEqual({ state: 'aborted' })
    expect(env.store.effects).toEqual([])
  })

  test('whose copy at another instance was refused finds the tombstone, and is aborted, too', async () => {
    const env = await TestEnvironment.set({}, 2)
    const operations = [gated('gate')]
    env.commitOnePhase(loneOneShotList(operations), { operations, to: env.instance(1) })
    await env.advance()
    env.commitOnePhase(loneOneShotList(operations), { to: env.instance(2), again: true })
    await env.advance()
    expect(env.decided).toEqual([aborted('unknown-branch')])
    env.gates.open('gate')
    await env.advance()
    expect(env.decided).toEqual([aborted('unknown-branch'), aborted('unknown-branch')])
    expect(env.store.effects).toEqual([])
  })

  test('that only read keeps a row, since it may write when it runs again', async () => {
    const env = await TestEnvironment.set()
    env.commitOnePhase(loneOneShotList([reading]), { operations: [reading] })
    await env.advance()
    expect(env.decided).toEqual([committed('nothing')])
    expect(env.store.rows.get(id)).toMatchObject({ state: 'committed', mode: 'lone' })
  })

  test('of operations that are declared read-only keeps none, and may run again for its values', async () => {
    const env = await TestEnvironment.set()
    for (let times = 0; times < 2; times += 1) {
      env.commitOnePhase(loneOneShotList([declared]), { operations: [declared] })
      await env.advance()
    }
    const reply = { kind: 'read-only', results: [payloadOf('nothing')] }
    expect(env.decided).toEqual([reply, reply])
    expect(env.store.rows.size).toBe(0)
  })

  test('with one operation that is not read-only keeps a row', async () => {
    const env = await TestEnvironment.set()
    env.commitOnePhase(loneOneShotList([declared, reading]), { operations: [declared, reading] })
    await env.advance()
    expect(env.store.rows.get(id)).toMatchObject({ state: 'committed', mode: 'lone' })
  })

  test('that writes though it is declared read-only is refused', async () => {
    const env = await TestEnvironment.set()
    env.commitOnePhase(loneOneShotList([lying]), { operations: [lying] })
    await env.advance()
    expect(env.decided).toEqual([aborted('operation-failed')])
    expect(env.store.effects).toEqual([])
  })

  test('that timed out on a lock is retried if it is a copy, because the first copy may hold the lock', async () => {
    const env = await TestEnvironment.set()
    env.store.script('commit', { kind: 'refused', reason: { code: 'x', message: '', retryable: true } })
    const operations: Operation[] = [{ name: 'fail', args: payloadOf({ message: 'lock' }) }]
    env.commitOnePhase(loneOneShotList(operations), { operations, again: true })
    await env.advance()
    expect(env.decided).toEqual([{ kind: 'busy' }])
    expect(env.store.rows.size).toBe(0)
    env.commitOnePhase(loneOneShotList(operations), { operations })
    await env.advance()
    expect(env.decided[1]).toEqual(aborted('lock-timeout'))
  })
})

describe('a commit whose result was lost', () => {
  test.each([
    { tombstone: 'done', reply: aborted('resource-refused') },
    { tombstone: 'busy', reply: { kind: 'busy' } },
  ])('gets a reply that depends on the result of the tombstone: $tombstone', async ({ tombstone, reply }) => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    env.store.script('commit', { kind: 'busy' })
    env.store.script('tombstone', tombstone)
    env.commitOnePhase(loneList(env.instance(), token, 1), { to: env.instance() })
    await env.advance()
    expect(env.decided).toEqual([reply])
  })

  test('is committed when the tombstone finds its row, and its callbacks run', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('mail', { operation: 'notify' })
    const list = loneList(env.instance(), token, 1)
    env.store.script('commit', new Error('the connection broke'))
    env.store.rows.set(id, { state: 'committed', mode: 'lone', digest: digestOf(id, list), token })
    env.commitOnePhase(list, { to: env.instance() })
    await env.advance()
    expect(env.decided).toEqual([committed()])
    expect(env.gates.entered).toEqual(['mail'])
  })

  /** Commits a branch with a callback, while the database is away for several reads. No retry arrives here. */
  async function commitDuringOutage() {
    const env = await TestEnvironment.set()
    const token = await env.opened('mail', { operation: 'notify' })
    const list = loneList(env.instance(), token, 1)
    const down = new Error('down')
    env.store.script('commit', down)
    env.store.script('tombstone', down)
    env.store.script('look', down, down, down)
    env.commitOnePhase(list, { to: env.instance() })
    await env.advance()
    const row = { state: 'committed', mode: 'lone', digest: digestOf(id, list), token } as const
    const losses = () => env.events.filter((event) => event.kind === 'failed' && event.what.includes('afterCommit'))
    return { env, row, losses }
  }

  test('runs its callbacks once when the database is back', async () => {
    const { env, row, losses } = await commitDuringOutage()
    env.store.rows.set(id, row)
    await env.advance(90_000)
    expect([env.gates.entered, losses()]).toEqual([['mail'], []])
  })

  test('runs its callbacks as soon as a repeated request finds its row', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('mail', { operation: 'notify' })
    const list = loneList(env.instance(), token, 1)
    for (const method of ['commit', 'tombstone', 'look'] as const) env.store.script(method, new Error('down'))
    env.commitOnePhase(list, { to: env.instance() })
    await env.advance()
    env.store.rows.set(id, { state: 'committed', mode: 'lone', digest: digestOf(id, list), token })
    expect(env.gates.entered).toEqual([])
    env.commitOnePhase(list, { to: env.instance() })
    await env.advance()
    expect(env.gates.entered).toEqual(['mail'])
  })

  test.each(['a tombstone', 'another opening'])('drops its callbacks if the journal later shows %s', async (what) => {
    const { env, row, losses } = await commitDuringOutage()
    env.store.rows.set(id, what === 'a tombstone' ? { state: 'aborted' } : { ...row, token: tokenOf(7) })
    await env.advance(90_000)
    expect([env.gates.entered, losses()]).toEqual([[], []])
  })

  test.each(['no record', 'is stopping'])('reports the callbacks that it gives up: %s', async (cause) => {
    const { env, losses } = await commitDuringOutage()
    if (cause === 'is stopping') void env.servings[0]?.stop()
    await env.advance(90_000)
    expect(losses()).toMatchObject([{ id, error: { message: expect.stringContaining(cause) } }])
    expect(env.gates.entered).toEqual([])
  })

  test('stays in doubt while the resource cannot determine the result', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    env.store.script('commit', { kind: 'busy' })
    env.store.script('tombstone', new Error('down'))
    env.commitOnePhase(loneList(env.instance(), token, 1), { to: env.instance() })
    await env.advance()
    expect(env.decided).toEqual([{ kind: 'busy' }])
  })
})

describe('one-phase and logged commits never mix', () => {
  test('a branch that is prepared for a group neither commits in one phase nor gets a tombstone', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    env.store.prepared.set(id, { id, digest: 'd'.repeat(26) as never, token, writes: ['a'], history: 'same' })
    env.commitOnePhase(loneList(env.instance(), token, 2), { to: env.instance() })
    await env.advance()
    expect(env.decided).toEqual([{ kind: 'busy' }])
    expect(env.store.prepared.size).toBe(1)
  })

  test('neither a prepare of one branch, nor a kept id, nor two branches are accepted for it', async () => {
    const env = await TestEnvironment.set()
    const token = await env.opened('a')
    env.prepare(loneList(env.instance(), token, 1), { to: env.instance() })
    await env.advance()
    expect(env.servings[0]?.counters.rejected).toBe(1)
    expect(env.groupMessages).toEqual([])
  })
})

import { callsOperation, type Epoch, maxStoreFindings, maxTextLength, type StoreFinding } from '@verdict/protocol'
import { version } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import { localName } from '../src/context/local-code.ts'
import { RecentBranches } from '../src/health/recent-branches.ts'
import { calledList, group, id, idOf, loneList, loneOneShotList, payloadOf, tokenOf } from './names.ts'
import { declared, of, TestEnvironment, writing } from './test-environment.ts'

function announce(env: TestEnvironment, more: { readonly report?: true } = {}): void {
  env.send(of.news(group), { type: 'announce', term: 1, epoch: 1 as Epoch, horizon: 0 as Epoch, ...more })
}

const finding: StoreFinding = { severity: 'warning', what: 'x'.repeat(maxTextLength + 1), cure: 'Raise it.' }

test('each instance describes itself and its store to the leader that requests it, and only then', async () => {
  const env = await TestEnvironment.set({}, 2)
  const token = await env.opened()
  env.prepare(calledList(env.instance(), token, 1), { to: env.instance() })
  announce(env)
  await env.advance()
  expect(env.sent('instanceReport')).toEqual([])
  env.store.condition = { findings: Array.from({ length: 20 }, () => finding), preparedLeft: 3 }
  announce(env, { report: true })
  await env.advance()
  const reports = env.sent('instanceReport').toSorted((one, other) => other.prepared - one.prepared)
  expect(reports).toMatchObject([
    { instance: env.instance(1), version, prepared: 1, condition: { preparedLeft: 3 } },
    { instance: env.instance(2), prepared: 0 },
  ])
  const findings = reports[0]?.condition?.findings
  expect([findings?.length, findings?.[0]?.what.length]).toEqual([maxStoreFindings, maxTextLength])
})

test('a store that hangs or fails delays no report for long, and is examined once at a time', async () => {
  const env = await TestEnvironment.set()
  const release = env.store.hold('examine')
  announce(env, { report: true })
  announce(env, { report: true })
  await env.advance(1_100)
  const late = { condition: { findings: [{ severity: 'warning', what: expect.stringContaining('within a second') }] } }
  expect(env.sent('instanceReport')).toMatchObject([late, late])
  expect(env.store.log.filter((method) => method === 'examine')).toHaveLength(1)
  release()
  await env.advance()
  env.store.script('examine', new Error('the disk is gone'))
  announce(env, { report: true })
  await env.advance()
  expect(env.sent('instanceReport')[2]?.condition?.findings).toMatchObject([{ cure: expect.stringMatching(/log/) }])
  expect(env.events).toContainEqual(expect.objectContaining({ kind: 'failed', what: 'examining the store' }))
})

async function reportOf(env: TestEnvironment) {
  announce(env, { report: true })
  await env.advance()
  return env.sent('instanceReport').at(-1)
}

describe('a report counts each branch once', () => {
  test.each(['committed', 'aborted'] as const)(
    'that is prepared, and receives the outcome %s twice',
    async (outcome) => {
      const env = await TestEnvironment.set()
      const token = await env.opened()
      const list = calledList(env.instance(), token, 1)
      expect(await reportOf(env)).toMatchObject({ open: 1, branches: { total: 0 } })
      for (const send of [() => env.prepare(list), () => env.outcome(outcome, list, token)].flatMap((one) => [
        one,
        one,
      ])) {
        send()
        await env.advance()
      }
      expect((await reportOf(env))?.branches).toEqual({ total: 1, failed: 0 })
    },
  )

  test('that commits in one phase, or has only read', async () => {
    const env = await TestEnvironment.set()
    const list = loneList(env.instance(), await env.opened(), 1)
    for (const _ of ['first', 'repeated']) {
      env.commitOnePhase(list, { to: env.instance() })
      env.commitOnePhase(loneOneShotList([writing('b')]), { id: idOf(2), operations: [writing('b')] })
      await env.advance()
    }
    env.commitOnePhase(loneOneShotList([declared]), { id: idOf(3), operations: [declared] })
    await env.advance()
    const token = await env.opened('', { id: idOf(4), operation: 'read', args: payloadOf({}) })
    env.prepare(calledList(env.instance(), token, 1), { id: idOf(4) })
    await env.advance()
    expect((await reportOf(env))?.branches).toEqual({ total: 4, failed: 0 })
  })

  test('that fails, although its abort writes a row too', async () => {
    const env = await TestEnvironment.set()
    const operations = [{ name: 'fail', args: payloadOf({ message: 'a bug' }) }]
    env.call({ operation: 'fail' }, { message: 'a bug' })
    env.commitOnePhase(loneOneShotList(operations), { id: idOf(2), operations })
    await env.advance()
    env.outcome('aborted', calledList(env.instance(), tokenOf(1), 1), undefined)
    await env.advance()
    expect(env.count('finished')).toBeGreaterThan(0)
    expect(await reportOf(env)).toMatchObject({
      branches: { total: 2, failed: 2, cause: { code: 'operation-failed' } },
      errors: [{ code: 'operation-failed', operation: 'fail', count: 2 }],
    })
  })

  test('that is refused as overloaded, before or after it has waited for a slot', async () => {
    const env = await TestEnvironment.set({ maxWaitingForRoom: 1 })
    await env.filled()
    for (const n of [101, 102]) env.call({ operation: 'write', id: idOf(n) }, { value: 'a' })
    await env.advance()
    expect((await reportOf(env))?.branches).toMatchObject({ total: 1, failed: 1, cause: { code: 'overloaded' } })
    await env.simulation.runUntil(() => env.count('refused') > 0, { withinMs: 20_000 })
    expect((await reportOf(env))?.branches).toMatchObject({ total: 2, failed: 2 })
  })
})

test('a business refusal, a release by the client and an error in tx.local are no failures', async () => {
  const env = await TestEnvironment.set()
  env.release(id, await env.opened())
  env.call({ operation: 'refuse', id: idOf(2) }, { code: 'sold-out' })
  env.call({ operation: 'refuse', id: idOf(3) }, { code: 'again' })
  await env.advance()
  expect(await reportOf(env)).toMatchObject({ branches: { total: 3, failed: 0 }, errors: [] })
  const recent = new RecentBranches()
  recent.refused(0, { code: 'operation-failed', message: 'Sold out.', retryable: false, operation: localName })
  expect(recent.read(0)).toEqual({ branches: { total: 1, failed: 0 }, errors: [] })
})

test('the requests of `verdict call` and the console are not counted', async () => {
  const env = await TestEnvironment.set()
  env.release(id, await env.opened('', { operation: callsOperation, args: payloadOf({}) }))
  await env.advance()
  expect(await reportOf(env)).toMatchObject({ open: 0, branches: { total: 0 } })
})

test('an instance reports that it is stopping, then that it has stopped, and no report after that', async () => {
  const env = await TestEnvironment.set({ drainMs: 200 })
  await env.opened()
  env.store.hold('examine')
  expect(await reportOf(env)).toBeUndefined()
  const stopped = env.servings[0]?.stop()
  expect(await reportOf(env)).toMatchObject({ isStopping: true, open: 1 })
  await env.advance(2_000)
  await stopped
  await reportOf(env)
  expect(env.sent('instanceReport').map(({ hasStopped }) => hasStopped)).toEqual([undefined, true])
})

test('an instance that leaves a prepared branch behind does not report a planned stop', async () => {
  const env = await TestEnvironment.set({ drainMs: 200 })
  env.prepare(calledList(env.instance(), await env.opened(), 1), { to: env.instance() })
  await env.advance()
  const stopped = env.servings[0]?.stop()
  await env.advance(2_000)
  await stopped
  expect(env.sent('instanceReport')).toEqual([])
})

test('a slow store is reported with the result of its previous examination, until that is old', async () => {
  const env = await TestEnvironment.set()
  const isUnexaminedAfter = async (pauseMs: number): Promise<boolean> => {
    await env.advance(pauseMs)
    announce(env, { report: true })
    await env.advance(1_100)
    return env.sent('instanceReport').at(-1)?.isUnexamined ?? false
  }
  expect(await isUnexaminedAfter(0)).toBe(false)
  const release = env.store.hold('examine')
  expect([await isUnexaminedAfter(3_900), await isUnexaminedAfter(3_900)]).toEqual([false, true])
  expect(env.sent('instanceReport')).toHaveLength(3)
  release()
})

import { type Epoch, maxStoreFindings, maxTextLength, type StoreFinding } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { version } from '../src/telemetry/version.ts'
import { calledList, group } from './names.ts'
import { of, TestEnvironment } from './test-environment.ts'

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

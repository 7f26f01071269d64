import { digestOf, type Epoch, type ReportedHazard } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { calledList, id, idOf, instanceOf, otherGroup, tokenOf } from './names.ts'
import { TestEnvironment } from './test-environment.ts'

const list = calledList(instanceOf(5), tokenOf(5), 1)

/** An environment in which a commit arrived for a branch without a row. */
async function reported(settings = {}): Promise<TestEnvironment> {
  const env = await TestEnvironment.set({ inquiryPauseMs: 1_000, maxHazardPauseMs: 4_000, ...settings })
  env.outcome('committed', list, tokenOf(5))
  await env.advance()
  expect(env.sent('hazard')).toMatchObject([{ id, kind: 'effects-lost', instance: env.instance() }])
  return env
}

function note(
  env: TestEnvironment,
  kind: ReportedHazard = 'effects-lost',
  from?: Parameters<TestEnvironment['control']>[2],
): void {
  env.control({ type: 'hazardNoted', id, kind, horizon: 0 as Epoch }, env.instance(), from)
}

describe('a hazard', () => {
  test('is reported again, with growing pauses up to a maximum, until its group confirms it', async () => {
    const env = await reported()
    await env.advance(15_100)
    expect(env.sent('hazard')).toHaveLength(1 + 5) // after 1, 3, 7, 11 and 15 s
    expect(env.count('hazard')).toBe(1)
    note(env)
    await env.advance(60_000)
    expect(env.sent('hazard')).toHaveLength(1 + 5)
  })

  test.each([
    ['another hazard of it', 'committed-met-aborted', undefined],
    ['another group', 'effects-lost', otherGroup],
  ] as const)('is reported again though %s is noted', async (_, kind, from) => {
    const env = await reported()
    note(env, kind, from)
    await env.advance(1_100)
    expect(env.sent('hazard')).toHaveLength(2)
  })

  test('is checked before each report: restored data are acknowledged', async () => {
    const env = await reported()
    env.store.rows.set(id, { state: 'committed', mode: 'logged', digest: digestOf(id, list), token: tokenOf(5) })
    await env.advance(60_000)
    expect(env.sent('hazard')).toHaveLength(1)
    expect(env.sent('ack')).toMatchObject([{ applied: 'committed' }])
  })

  test('is reported for a while only, once its id is too old: row and record may both be deleted', async () => {
    const env = await reported()
    env.control({ type: 'announce', term: 1, epoch: 9 as Epoch, horizon: 8 as Epoch })
    await env.advance(600_000)
    expect(env.sent('hazard')).toHaveLength(1 + 10)
  })

  test('of an expired transaction is reported for five minutes with the default settings', async () => {
    const env = await reported({ inquiryPauseMs: undefined, maxHazardPauseMs: undefined })
    env.control({ type: 'announce', term: 1, epoch: 9 as Epoch, horizon: 8 as Epoch })
    await env.advance(300_000)
    expect(env.sent('hazard')).toHaveLength(1 + 9)
    await env.advance(300_000)
    expect(env.sent('hazard')).toHaveLength(1 + 10)
  })

  test('is reported once for each outcome that arrives, if too many wait', async () => {
    const env = await reported({ maxReports: 1 })
    env.outcome('committed', list, tokenOf(5), { id: idOf(2) })
    await env.advance(1_100)
    expect(env.sent('hazard').filter((report) => report.id === idOf(2))).toHaveLength(1)
  })
})

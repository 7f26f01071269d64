import { type BranchList, digestOf, type Token } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import type { ParticipantSettings } from '../src/index.ts'
import { calledList, id, idOf } from './names.ts'
import { TestEnvironment } from './test-environment.ts'

interface Prepared {
  readonly env: TestEnvironment
  readonly list: BranchList
  readonly token: Token
}

async function prepared(settings: Partial<ParticipantSettings> = {}): Promise<Prepared> {
  const env = await TestEnvironment.set(settings)
  const token = await env.opened()
  const list = calledList(env.instance(), token, 1)
  env.prepare(list, { to: env.instance() })
  await env.advance()
  return { env, list, token }
}

const kinds = (env: TestEnvironment): string[] =>
  env.sent('trouble').flatMap(({ branches }) => branches.map(({ kind }) => kind))
const alarms = (env: TestEnvironment): unknown[] =>
  env.events.flatMap((event) => (event.kind === 'trouble' ? [event.trouble] : []))

describe('R16: an outcome that the resource refuses to apply', () => {
  const error = new Error('the tablespace is read-only')
  const quiet = { inquireAfterMs: 3_600_000, sweepMs: 3_600_000 }
  const patient = { ...quiet, maxRetryMs: 5_000, maxStuckRetryMs: 60_000 }

  async function afterOutage(outageMs: number, settings = quiet) {
    const { env, list, token } = await prepared(settings)
    env.store.script('finish', ...Array.from({ length: 1_000 }, () => error))
    const sendOutcome = (): void => env.outcome('committed', list, token)
    sendOutcome()
    await env.advance(outageMs)
    env.store.repair('finish')
    expect(env.store.effects).toEqual([])
    return { env, sendOutcome }
  }

  test.each([7_000, 35_000, 600_000])('is applied within 2 s after an outage of %i ms', async (outageMs) => {
    const { env } = await afterOutage(outageMs)
    await env.advance(2_000)
    expect(env.store.effects).toEqual(['a'])
  })

  test.each([quiet, patient])('is retried at once when the group sends it again, with %j', async (settings) => {
    const { env, sendOutcome } = await afterOutage(36_000, settings)
    sendOutcome()
    await env.advance(10)
    expect(env.store.effects).toEqual(['a'])
  })

  test('is retried without limit, more and more rarely, and is reported to its group for that time', async () => {
    const { env, list, token } = await prepared(patient)
    env.store.script('finish', ...Array.from({ length: 20 }, () => error))
    env.outcome('committed', list, token)
    await env.advance(25_000)
    expect(kinds(env)).toEqual([])
    await env.advance(60_000)
    expect(new Set(kinds(env))).toEqual(new Set(['failing']))
    expect(env.sent('trouble')[0]?.branches).toMatchObject([{ id, note: expect.stringContaining(error.message) }])
    expect(alarms(env)).toEqual(['failing'])
    const before = env.store.log.filter((method) => method === 'finish').length
    await env.advance(300_000)
    expect(env.store.log.filter((method) => method === 'finish').length - before).toBe(5)
    expect(env.sent('ack')).toEqual([])
  })

  test('is reported with the cause that the resource knows, also of a result `busy`, and with the latest', async () => {
    const { env, list, token } = await prepared(patient)
    const full = new Error('No space left on device.')
    env.store.troubleCodes.set(full, 'disk-full').set(error, 'no-right')
    env.store.busyError = full
    env.store.script('finish', ...Array.from({ length: 20 }, () => 'busy'))
    env.outcome('committed', list, token)
    await env.advance(60_000)
    const latest = () => env.sent('trouble').at(-1)?.branches
    const note = 'The resource could not apply the outcome (committed): No space left on device.'
    expect(latest()).toMatchObject([{ id, kind: 'failing', code: 'disk-full', note }])
    expect(env.count('retrying')).toBe(0)
    env.store.busyError = undefined
    await env.advance(120_000)
    expect(latest()).toMatchObject([{ id, note: expect.stringContaining('busy, or cannot be reached') }])
    expect(latest()?.[0]).not.toHaveProperty('code')
    env.store.script('finish', ...Array.from({ length: 20 }, () => error))
    await env.advance(1_200_000)
    expect(latest()).toMatchObject([{ id, code: 'no-right', note: expect.stringContaining(error.message) }])
    expect(alarms(env)).toEqual(['failing'])
  })

  test('blocks no other outcome, and is no longer reported once it is applied', async () => {
    const { env, list, token } = await prepared({
      stuckAfterMs: 100,
      maxStuckRetryMs: 1_000,
      inquireAfterMs: 3_600_000,
    })
    const other = await env.opened('b', { id: idOf(2), waitForCommits: 'never' })
    const otherList = calledList(env.instance(), other, 1)
    env.prepare(otherList, { to: env.instance(), id: idOf(2) })
    await env.advance()
    env.store.script('finish', ...Array.from({ length: 6 }, () => error))
    env.outcome('committed', list, token)
    await env.advance(500)
    expect(kinds(env)).toEqual(['failing'])
    env.outcome('committed', otherList, other, { id: idOf(2) })
    await env.advance(10_000)
    expect(env.store.effects.toSorted()).toEqual(['a', 'b'])
    const reportCount = kinds(env).length
    await env.advance(60_000)
    expect(kinds(env)).toHaveLength(reportCount)
  })
})

describe('R13: a branch in quarantine', () => {
  test('is reported until an operator forces its rollback, and is then rolled back', async () => {
    const { env, list } = await prepared()
    const digest = digestOf(id, list)
    const row = env.store.prepared.get(id)
    if (row === undefined) throw new Error('nothing is prepared')
    row.history = 'changed'
    const answer = (kind: 'discard' | 'released'): void =>
      env.control(
        { type: 'inquiryAnswer', answers: [{ id, digest, answer: kind }], horizon: 0 as never },
        env.instance(),
      )
    answer('discard')
    await env.advance(40_000)
    expect(new Set(kinds(env))).toEqual(new Set(['quarantined']))
    expect(kinds(env).length).toBeGreaterThan(1)
    expect(env.store.prepared.size).toBe(1)
    answer('released')
    await env.advance()
    expect([env.store.prepared.size, env.store.effects]).toEqual([0, []])
    const reportCount = kinds(env).length
    await env.advance(60_000)
    expect(kinds(env)).toHaveLength(reportCount)
  })
})

describe('R16: a branch in doubt beyond the age limit', () => {
  test('is reported once, and nothing is decided', async () => {
    const { env, list, token } = await prepared()
    await env.advance(50_000)
    expect(alarms(env)).toEqual([])
    await env.advance(600_000)
    expect(alarms(env)).toEqual(['overdue'])
    expect(env.store.prepared.size).toBe(1)
    env.outcome('aborted', list, token)
    await env.advance()
    expect(env.sent('ack')).toHaveLength(1)
  })

  test('is found among the branches that earlier runs left, without a record', async () => {
    const { env } = await prepared()
    await env.start('payments-2')
    await env.advance(120_000)
    expect(alarms(env)).toEqual(['overdue', 'overdue'])
  })
})

describe('R16: a message whose handling throws', () => {
  /** An environment whose observer throws for one transaction, as an internal error would. */
  async function poisoned(): Promise<TestEnvironment> {
    const env = await TestEnvironment.set({ idleMs: 2_000 })
    env.events.push = (...events) => {
      for (const event of events) {
        if ('id' in event && event.id === idOf(1) && event.kind !== 'trouble') throw new Error('a fault')
      }
      return Array.prototype.push.apply(env.events, events)
    }
    return env
  }

  test('stops no other transaction, and is reported', async () => {
    const env = await poisoned()
    env.call({ id: idOf(1), operation: 'write' }, { value: 'a' })
    await env.advance()
    expect(kinds(env)).toEqual(['poisoned'])
    await env.opened('b', { id: idOf(2) })
    await env.advance(200_000)
    expect(new Set(kinds(env))).toEqual(new Set(['poisoned']))
    const reportCount = kinds(env).length
    await env.advance(60_000)
    expect(kinds(env)).toHaveLength(reportCount)
  })

  test('blocks no other branch: one that was not prepared is rolled back', async () => {
    const env = await poisoned()
    env.call({ id: idOf(1), operation: 'write' }, { value: 'a' })
    await env.advance(100)
    expect(env.store.open.size).toBe(0)
    expect(env.store.log).toContain('rollback')
  })

  test('does not keep a branch from ending once that is open', async () => {
    const env = await TestEnvironment.set()
    env.events.push = ({ kind }) => {
      if (kind !== 'opened') throw new Error(`a fault on the event ${kind}`)
      return 0
    }
    env.call({ id: idOf(2), operation: 'fail' }, { message: 'no stock' })
    await env.advance()
    expect(env.results).toMatchObject([{ kind: 'refused', reason: { message: expect.stringContaining('no stock') } }])
    expect(env.store.open.size).toBe(0)
    const token = await env.opened()
    const list = calledList(env.instance(), token, 1)
    env.prepare(list, { to: env.instance() })
    await env.advance()
    expect(env.sent('vote')).toMatchObject([{ vote: { kind: 'prepared' } }])
    env.outcome('committed', list, token)
    await env.advance()
    expect(env.sent('ack')).toMatchObject([{ applied: 'committed' }])
  })
})

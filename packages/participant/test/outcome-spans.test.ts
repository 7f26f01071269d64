import { SpanStatusCode } from '@opentelemetry/api'
import { type BranchList, digestOf, type Token, type TraceContext } from '@verdict/protocol'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { calledList, group, id, idOf, instanceOf, me, tokenOf } from './names.ts'
import { Recorded } from './recorded.ts'
import { TestEnvironment } from './test-environment.ts'
import {
  client,
  eventsOf,
  later,
  linksOf,
  type PreparedStage,
  parentOf,
  preparedStage,
  senderOf,
  spanOf,
} from './traces.ts'

let recorded: Recorded

beforeEach(() => {
  recorded = new Recorded()
})

afterEach(() => recorded[Symbol.dispose]())

const set = (settings = {}, instances = 1): Promise<TestEnvironment> =>
  TestEnvironment.set(settings, instances, recorded)
const prepared = (settings = {}, opening?: { readonly trace?: TraceContext }): Promise<PreparedStage> =>
  preparedStage(recorded, settings, opening)

function answer(
  env: TestEnvironment,
  list: BranchList,
  how: 'committed' | 'discard',
  token: Token,
  trace?: TraceContext,
): void {
  const answers = [{ id, digest: digestOf(id, list), answer: how, token, ...(trace && { trace }) }]
  env.control({ type: 'inquiryAnswer', answers, horizon: 0 as never }, env.instance())
}

describe('an outcome', () => {
  test('is one span from its message to its acknowledgement, above what the resource does', async () => {
    const { env, list, token } = await prepared()
    const release = env.store.hold('finish')
    env.outcome('committed', list, token, { trace: later })
    await env.advance()
    expect(recorded.spans.map(({ name }) => name)).not.toContain('payments/outcome')
    release()
    await env.advance()
    expect(recorded.tree.slice(-2)).toEqual(['SERVER payments/outcome', '  INTERNAL store finish'])
    const span = recorded.named('payments/outcome')
    expect(parentOf(span)).toBe(spanOf(later))
    expect(span.attributes).toMatchObject({
      'rpc.method': 'payments/outcome',
      'verdict.transaction.id': id,
      'verdict.outcome': 'committed',
      'verdict.ending': 'committed',
    })
  })

  test('aborted, without a row here, reads the journal and writes a tombstone within the span', async () => {
    const env = await set()
    env.outcome('aborted', calledList(instanceOf(5), tokenOf(5), 1), undefined, { trace: later })
    await env.advance()
    expect(recorded.tree).toEqual(['SERVER payments/outcome', '  INTERNAL store look', '  INTERNAL store tombstone'])
  })

  test('that cannot be applied yet ends its span, and later attempts have separate spans that link to the sender', async () => {
    const { env, list, token } = await prepared({ retryMs: 10 })
    recorded.reset()
    env.store.script('finish', 'busy', new TypeError('away'))
    env.outcome('committed', list, token, { trace: later })
    await env.advance(200)
    expect(recorded.tree).toEqual([
      'SERVER payments/outcome !busy',
      '  INTERNAL store finish',
      'SERVER payments/outcome !TypeError',
      '  INTERNAL store finish',
      'SERVER payments/outcome',
      '  INTERNAL store finish',
    ])
    const [first, second, third] = [0, 1, 2].map((n) => recorded.named('payments/outcome', n))
    expect(first && [parentOf(first), linksOf(first)]).toEqual([spanOf(later), []])
    expect(second && [parentOf(second), linksOf(second), eventsOf(second)]).toEqual([
      undefined,
      [spanOf(later)],
      ['exception'],
    ])
    expect(third?.attributes).toMatchObject({ 'verdict.attempt': 3, 'verdict.ending': 'committed' })
  })

  test('repeated while it is applied is joined', async () => {
    const { env, list, token } = await prepared()
    const release = env.store.hold('finish')
    env.outcome('committed', list, token, { trace: later })
    env.outcome('committed', list, token, { trace: senderOf(9) })
    await env.advance()
    release()
    await env.advance()
    expect(eventsOf(recorded.named('payments/outcome'))).toEqual(['repeated'])
  })

  test('that cannot be applied is an error', async () => {
    const env = await set()
    env.outcome('committed', calledList(instanceOf(5), tokenOf(5), 1), tokenOf(5), { trace: later })
    await env.advance()
    expect(recorded.tree[0]).toBe('SERVER payments/outcome !effects-lost')
    expect(recorded.named('payments/outcome').attributes).toMatchObject({
      'verdict.ending': 'hazard',
      'verdict.hazard': 'effects-lost',
    })
  })

  test.each(['committed', 'discard'] as const)(
    'from the answer to an inquiry (%s) starts a new trace, linked to that of the branch',
    async (how) => {
      const { env, list, token } = await prepared()
      recorded.reset()
      answer(env, list, how, token, later)
      await env.advance()
      const span = recorded.named('payments/outcome')
      expect([parentOf(span), linksOf(span)]).toEqual([undefined, [spanOf(client)]])
      expect(span.attributes['verdict.ending']).toBe(how === 'discard' ? 'discarded' : how)
      expect(recorded.tree.at(-1)).toBe('  INTERNAL store finish')
    },
  )

  test('for a branch without a known trace, as after a restart, is linked to that of the answer', async () => {
    const { env, list, token } = await prepared({}, {})
    answer(env, list, 'committed', token, later)
    await env.advance()
    expect(linksOf(recorded.named('payments/outcome'))).toEqual([spanOf(later)])
  })
})

describe('an inquiry', () => {
  const settings = {
    inquireAfterMs: 1_000,
    inquiryPauseMs: 60_000,
    maxInquiryPauseMs: 60_000,
    inquirySpreadMs: 0,
    sweepMs: 60_000,
  }

  test('starts a new trace, linked to those of the branches', async () => {
    const { env } = await prepared(settings)
    await env.advance(1_100)
    const span = recorded.named('coordinator/inquiry')
    expect([parentOf(span), linksOf(span)]).toEqual([undefined, [spanOf(client)]])
    expect(span.attributes).toEqual({
      'rpc.system.name': 'verdict',
      'rpc.method': 'coordinator/inquiry',
      'verdict.participant': me,
      'verdict.group': group,
      'verdict.inquired': 1,
    })
    expect(span.status.code).toBe(SpanStatusCode.UNSET)
    expect(recorded.tree.at(-1)).toBe('CLIENT coordinator/inquiry')
  })

  test('about many branches is linked to the first 32 that have a trace', async () => {
    const env = await set(settings, 0)
    for (let n = 1; n <= 40; n += 1) {
      const [list, token] = [calledList(instanceOf(9), tokenOf(9), 1), tokenOf(9)]
      const row = { id: idOf(n), digest: digestOf(idOf(n), list), token, writes: [], history: 'same' as const }
      env.store.prepared.set(idOf(n), n <= 4 ? row : { ...row, trace: senderOf(n) })
    }
    await env.start('payments-1')
    await env.advance(1_100)
    const span = recorded.named('coordinator/inquiry')
    expect(span.attributes['verdict.inquired']).toBe(40)
    expect(linksOf(span)).toEqual(Array.from({ length: 32 }, (_, n) => spanOf(senderOf(n + 5))))
  })
})

import { AlwaysOnSampler, ParentBasedSampler, type Sampler } from '@opentelemetry/sdk-trace'
import { type BranchList, digestOf, type Token, type TraceContext } from '@verdict/protocol'
import { afterEach, describe, expect, test } from 'vitest'
import { calledList, id, idOf } from './names.ts'
import { Recorded } from './recorded.ts'
import { TestEnvironment } from './test-environment.ts'
import { linksOf, parentOf, senderOf, spanOf, traceId } from './traces.ts'

/** A sampler that remembers the spans it was asked about. */
class Watched implements Sampler {
  readonly spanNames: string[] = []
  readonly #sampler: Sampler

  constructor(sampler: Sampler) {
    this.#sampler = sampler
  }

  shouldSample(...[parent, trace, name, ...rest]: Parameters<Sampler['shouldSample']>) {
    this.spanNames.push(name)
    return this.#sampler.shouldSample(parent, trace, name, ...rest)
  }

  toString(): string {
    return 'Watched'
  }
}

const followsCaller = (): Watched => new Watched(new ParentBasedSampler({ root: new AlwaysOnSampler() }))
const noSpan: TraceContext = { traceparent: `00-${'0'.repeat(32)}-${'0'.repeat(16)}-00` }
const [caller, leader, later] = [senderOf(1, '00'), senderOf(2, '00'), senderOf(3, '00')]

let recorded: Recorded | undefined
afterEach(() => recorded?.[Symbol.dispose]())

async function stageWith(sampler: Sampler): Promise<TestEnvironment> {
  recorded = new Recorded(sampler)
  return TestEnvironment.set({}, 1, recorded)
}

interface Traces {
  readonly call: TraceContext
  readonly prepare: TraceContext
  readonly outcome: TraceContext
}

const unsampled: Traces = { call: caller, prepare: leader, outcome: later }

async function prepared(
  env: TestEnvironment,
  traces: Traces,
): Promise<{ readonly list: BranchList; readonly token: Token }> {
  const token = await env.opened('a', { trace: traces.call })
  const list = calledList(env.instance(), token, 1)
  env.prepare(list, { to: env.instance(), trace: traces.prepare })
  await env.advance()
  return { list, token }
}

async function committed(env: TestEnvironment, traces: Traces): Promise<void> {
  const { list, token } = await prepared(env, traces)
  env.outcome('committed', list, token, { trace: traces.outcome })
  await env.advance()
  expect(env.sent('ack')).toHaveLength(1)
}

describe('a transaction whose caller does not sample it', () => {
  test("asks the sampler once, and all its messages carry the caller's span context", async () => {
    const sampler = followsCaller()
    const env = await stageWith(sampler)
    await committed(env, unsampled)
    expect(sampler.spanNames).toEqual(['payments/write'])
    expect(env.store.traceIds).toEqual({ open: traceId, prepare: traceId, finish: traceId })
    expect(recorded?.spans).toEqual([])
  })

  test('is recorded completely by a sampler that does not follow the caller', async () => {
    const env = await stageWith(new AlwaysOnSampler())
    await committed(env, unsampled)
    for (const [name, from] of [
      ['payments/write', caller],
      ['payments/prepare', leader],
      ['payments/outcome', later],
    ] as const) {
      expect(recorded && parentOf(recorded.named(name))).toBe(spanOf(from))
    }
  })

  test('is recorded where its leader records it', async () => {
    const env = await stageWith(followsCaller())
    await committed(env, { ...unsampled, prepare: senderOf(2), outcome: senderOf(3) })
    expect(recorded?.tree.filter((line) => !line.startsWith(' '))).toEqual([
      'SERVER payments/prepare',
      'SERVER payments/outcome',
    ])
  })

  test('asks the sampler about messages to an instance that does not know the branch', async () => {
    const sampler = followsCaller()
    const env = await stageWith(sampler)
    const { list, token } = await prepared(env, unsampled)
    await env.start('payments-2')
    sampler.spanNames.length = 0
    env.prepare(list, { to: env.instance(2), trace: leader })
    env.outcome('committed', list, token, { to: env.instance(2), trace: later })
    await env.advance()
    expect(sampler.spanNames).toEqual(['payments/prepare', 'payments/outcome'])
  })

  test('gets a root span for each later attempt to apply its outcome', async () => {
    const env = await stageWith(followsCaller())
    const { list, token } = await prepared(env, unsampled)
    env.store.script('finish', new Error('The disk is slow.'))
    env.outcome('committed', list, token, { trace: later })
    await env.advance(1_000)
    const attempt = recorded?.named('payments/outcome')
    expect(attempt?.attributes['verdict.attempt']).toBe(2)
    expect(attempt && linksOf(attempt)).toEqual([spanOf(later)])
  })

  test('gets a root span for an outcome that an inquiry brought', async () => {
    const env = await stageWith(followsCaller())
    const { list, token } = await prepared(env, unsampled)
    const answers = [{ id, digest: digestOf(id, list), answer: 'committed' as const, token }]
    env.control({ type: 'inquiryAnswer', answers, horizon: 0 as never }, env.instance())
    await env.advance()
    expect(recorded && linksOf(recorded.named('payments/outcome'))).toEqual([spanOf(caller)])
  })
})

describe('a transaction whose caller samples it', () => {
  test('is recorded completely by a sampler that does not follow the leader', async () => {
    const env = await stageWith(new AlwaysOnSampler())
    await committed(env, { ...unsampled, call: senderOf(1) })
    expect(recorded?.spans.map(({ name }) => name)).toEqual(
      expect.arrayContaining(['payments/write', 'payments/prepare', 'payments/outcome']),
    )
  })
})

test.each([
  ['a caller that samples', senderOf(9)],
  ['a caller whose context has no span', noSpan],
])('%s does not count as a sampler that ignores the caller', async (_, first) => {
  const sampler = followsCaller()
  const env = await stageWith(sampler)
  env.call({ operation: 'read', id: idOf(9), trace: first }, {})
  await env.advance()
  expect(recorded?.spans.map(({ name }) => name)).toContain('payments/read')
  await committed(env, unsampled)
  expect(sampler.spanNames.filter((name) => name.startsWith('payments/'))).toEqual(['payments/read', 'payments/write'])
})

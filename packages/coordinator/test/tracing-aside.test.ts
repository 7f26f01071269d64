import { trace as activeSpan, diag, SpanKind, SpanStatusCode } from '@opentelemetry/api'
import { AlwaysOnSampler, TracerProvider } from '@opentelemetry/sdk-trace'
import type { TraceContext } from '@verdict/protocol'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { idOf, Recorded } from '../../../test/processes/telemetry/recorded.ts'
import { defaultSettings } from '../src/core/settings.ts'
import { LeaderHarness, settled } from './leader-harness.ts'
import { decision, foreignId, id, instance, otherDigest, p, q, readOnly, sealed } from './samples.ts'
import {
  acknowledge,
  caller,
  commit,
  contextOf,
  held,
  list,
  picture,
  trace,
  unsampled,
  vote,
  voteAll,
  warnings,
} from './traced.ts'

let recorded: Recorded
let warned: readonly string[]
beforeEach(() => {
  recorded = new Recorded()
  warned = warnings()
})
afterEach(() => {
  recorded[Symbol.dispose]()
  diag.disable()
  expect(warned).toEqual([])
})

describe('work that no caller waits for', () => {
  test('a resent outcome is a separate trace, linked with the transaction', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    await voteAll(harness)
    harness.take('outcome')
    await acknowledge(harness, p)
    await harness.clock.pass(defaultSettings.resendMs + defaultSettings.waveMs)
    const [again] = harness.take('outcome')
    await acknowledge(harness, q)
    expect(picture(recorded).slice(-4)).toEqual([
      '  payments/outcome',
      '  quotes/outcome ERROR timeout',
      'settled ~ quotes/outcome',
      '/quotes/outcome ~ caller',
    ])
    const [first, second] = recorded.spans.filter(({ name }) => name === 'quotes/outcome')
    expect(first?.status.message).toBe('not acknowledged in time, sent again')
    expect(second?.attributes['verdict.attempt']).toBe(2)
    expect(again?.message.trace).toEqual(second && contextOf(second))
    expect(recorded.open).toBe(0)
  })

  test('an acknowledgement of something else ends nothing', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    await voteAll(harness)
    await acknowledge(harness, p, { digest: otherDigest(id(1)) })
    expect(recorded.spans.map(({ name }) => name)).not.toContain('payments/outcome')
  })

  test('an outcome without a receiver is marked, and is resent at once', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    await voteAll(harness)
    harness.take('outcome')[0]?.options?.onNoResponders?.()
    expect(picture(recorded).filter((line) => line.includes('ERROR'))).toEqual(['  payments/outcome ERROR unreachable'])
  })

  test('an outcome that a new leader found in its store is a separate trace, linked with that of the record', async () => {
    const found = { ...decision(id(1), 'committed'), trace }
    const harness = LeaderHarness.leading({}, ({ replica }) => replica.record(found))
    const outcomes = harness.take('outcome')
    for (const one of [p, q]) await acknowledge(harness, one)
    expect(picture(recorded)).toEqual([
      'settled ~ payments/outcome ~ quotes/outcome',
      '/payments/outcome ~ caller',
      '/quotes/outcome ~ caller',
    ])
    expect(outcomes[0]?.message.trace).toEqual(contextOf(recorded.named('payments/outcome')))
    expect(recorded.open).toBe(0)
  })

  test('an outcome that finds no room is sent once, and its span does not wait for the acknowledgement', async () => {
    const harness = LeaderHarness.leading({ maxDelivering: 0 })
    harness.request(commit())
    await voteAll(harness)
    expect(harness.take('outcome')).toHaveLength(2)
    expect(recorded.open).toBe(0)
  })

  test('an outcome that cannot be applied has error status and the hazard, and ends without an acknowledgement', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit())
    await voteAll(harness)
    const { digest } = sealed(id(1), list)
    harness.sendAs(p, { type: 'hazard', id: id(1), digest, kind: 'effects-lost', note: 'gone' })
    await settled()
    expect(recorded.named('payments/outcome')).toMatchObject({
      status: { code: SpanStatusCode.ERROR },
      attributes: { 'verdict.hazard': 'effects-lost', 'error.type': 'effects-lost' },
    })
  })

  test('a resumed transaction is a separate trace, linked with that of the held branch', async () => {
    const harness = LeaderHarness.leading()
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [held()] })
    const [prepare] = harness.take('prepare')
    await voteAll(harness)
    for (const one of [p, q]) await acknowledge(harness, one)
    expect(picture(recorded)).toEqual([
      'recovered ~ take up',
      '/take up ~ caller',
      '  votes',
      '    payments/prepare',
      '    quotes/prepare',
      '  decide',
      '  payments/outcome',
      '  quotes/outcome',
    ])
    expect(recorded.named('take up').attributes).toEqual({
      'verdict.transaction.id': id(1),
      'verdict.participant': p,
      'verdict.outcome': 'committed',
    })
    expect(prepare?.message.trace).toEqual(contextOf(recorded.named('payments/prepare')))
    expect(recorded.open).toBe(0)
  })

  test('a resumed transaction that is not decided leaves no span open', async () => {
    const harness = LeaderHarness.leading()
    harness.replica.refusal = new Error('too many proposals wait')
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [held()] })
    await voteAll(harness)
    expect(picture(recorded)[0]).toBe('/take up ERROR too many proposals wait ~ caller')
    expect(recorded.open).toBe(0)
  })

  test('a client that returns to a resumed transaction has a separate span, linked with the transaction', async () => {
    const harness = LeaderHarness.leading()
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [held()] })
    harness.request(commit())
    harness.request(commit())
    await voteAll(harness)
    expect(picture(recorded)[0]).toBe('coordinator/commit (repeated) ~ take up')
  })

  test('an inquiry without a list waits for the owner until the budget is spent', async () => {
    const harness = LeaderHarness.leading()
    const { list: _, ...bare } = held()
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [bare] })
    await harness.clock.pass(defaultSettings.takeUpBudgetMs)
    expect(picture(recorded).slice(0, 3)).toEqual(['recovered ~ take up', '/take up ~ caller', '  decide'])
    expect(recorded.named('take up').attributes['verdict.outcome']).toBe('aborted')
  })
})

describe('the original trace of a recovered transaction', () => {
  const inOriginalTrace = () => recorded.spans.filter((span) => span.spanContext().traceId === caller.traceId)
  const inheriting = (found: TraceContext) =>
    LeaderHarness.leading({}, ({ replica }) => replica.record({ ...decision(id(1), 'committed'), trace: found }))

  test('shows an abort and its reason as soon as it is decided', async () => {
    const harness = LeaderHarness.leading()
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [held()] })
    await harness.clock.pass(defaultSettings.takeUpBudgetMs)
    expect(inOriginalTrace()).toMatchObject([
      {
        name: 'recovered',
        attributes: {
          'verdict.transaction.id': id(1),
          'verdict.outcome': 'aborted',
          'verdict.reason.code': 'budget-spent',
        },
      },
    ])
  })

  test('shows a commit that needed no record', async () => {
    const harness = LeaderHarness.leading()
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [held()] })
    for (const one of [p, q]) vote(harness, one, readOnly(one))
    await settled()
    expect(inOriginalTrace()).toMatchObject([{ name: 'recovered', attributes: { 'verdict.outcome': 'committed' } }])
  })

  test('gets one span after the last acknowledgement, however often the outcome was resent', async () => {
    const harness = inheriting(trace)
    await acknowledge(harness, p)
    for (let resends = 0; resends < 5; resends += 1) await harness.clock.pass(defaultSettings.maxResendMs)
    expect(inOriginalTrace()).toEqual([])
    for (const one of [q, q, p]) await acknowledge(harness, one)
    const toQuotes = recorded.spans.filter(({ name }) => name === 'quotes/outcome')
    expect(toQuotes.length).toBeGreaterThan(2)
    const last = [recorded.named('payments/outcome'), ...toQuotes.slice(-1)]
    expect(inOriginalTrace()).toMatchObject([
      {
        name: 'settled',
        status: { code: SpanStatusCode.UNSET },
        attributes: { 'verdict.transaction.id': id(1), 'verdict.outcome': 'committed' },
        links: last.map((span) => ({ context: { spanId: idOf(span) } })),
      },
    ])
  })

  test('does not show a plain commit after a hazard', async () => {
    const harness = inheriting(trace)
    harness.sendAs(p, { type: 'hazard', id: id(1), digest: commit().digest, kind: 'effects-lost', note: 'gone' })
    await settled()
    for (const one of [p, q]) await acknowledge(harness, one)
    expect(inOriginalTrace()).toMatchObject([
      { name: 'settled', status: { code: SpanStatusCode.ERROR }, attributes: { 'verdict.hazard': 'effects-lost' } },
    ])
  })

  test('gets no span if it is not sampled, even from a sampler that records everything', async () => {
    activeSpan.disable()
    const started: string[] = []
    const onStart = ({ name }: { readonly name: string }): void => void started.push(name)
    const spanProcessors = [{ onStart, onEnd() {}, async forceFlush() {}, async shutdown() {} }]
    activeSpan.setGlobalTracerProvider(new TracerProvider({ sampler: new AlwaysOnSampler(), spanProcessors }))
    const harness = inheriting(unsampled)
    for (const one of [p, q]) await acknowledge(harness, one)
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [held(2, { trace: unsampled })] })
    await voteAll(harness, 2)
    expect(started).toEqual(expect.arrayContaining(['quotes/outcome', 'take up', 'decide']))
    expect(started.filter((name) => name === 'recovered' || name === 'settled')).toEqual([])
  })
})

describe('a lookup', () => {
  test('gets its reply within a span below that of the client', async () => {
    const harness = LeaderHarness.leading()
    harness.request({ type: 'look', ids: [id(1), id(2)], trace })
    await settled()
    expect(picture(recorded)).toEqual(['coordinator/look'])
    expect(recorded.named('coordinator/look')).toMatchObject({
      kind: SpanKind.SERVER,
      attributes: { 'rpc.system.name': 'verdict', 'rpc.method': 'coordinator/look', 'verdict.inquired': 2 },
    })
  })

  test('in another group has error status', () => {
    const harness = LeaderHarness.leading()
    harness.request({ type: 'look', ids: [foreignId(1)], trace })
    expect(picture(recorded)).toEqual([expect.stringMatching(/^coordinator\/look ERROR .* belongs to another group/)])
  })
})

describe('the trace field of a message', () => {
  /** The trace of each message of a transaction that is requested and decided, and whose outcome is sent twice. */
  async function carried(requestTrace: TraceContext): Promise<(TraceContext | undefined)[]> {
    const harness = LeaderHarness.leading()
    harness.request(commit(1, { trace: requestTrace }))
    await voteAll(harness)
    await harness.clock.pass(defaultSettings.resendMs + defaultSettings.waveMs)
    harness.sendAs(p, { type: 'inquiry', instance: instance(p), branches: [held(2, { trace: requestTrace })] })
    const messages = [...harness.take('prepare'), ...harness.take('outcome')]
    expect(messages.map(({ message }) => message.type)).toEqual([
      ...Array(4).fill('prepare'),
      ...Array(4).fill('outcome'),
    ])
    return messages.map(({ message }) => message.trace)
  }

  test('is the trace of the transaction, unchanged, without an SDK', async () => {
    recorded[Symbol.dispose]()
    const whole = { traceparent: trace.traceparent, tracestate: 'vendor=1' }
    expect(await carried(whole)).toEqual(Array(8).fill(whole))
  })

  test('is absent when the caller has no trace, without an SDK', async () => {
    recorded[Symbol.dispose]()
    const harness = LeaderHarness.leading()
    const { trace: _, ...bare } = commit()
    harness.request(bare)
    await voteAll(harness)
    for (const { message } of [...harness.take('prepare'), ...harness.take('outcome')]) {
      expect(message).not.toHaveProperty('trace')
    }
  })

  test('is not sampled when the caller is not, and nothing is recorded', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit(1, { trace: unsampled }))
    await voteAll(harness)
    await acknowledge(harness, p)
    const traces = [...harness.take('prepare'), ...harness.take('outcome')].map(
      ({ message }) => message.trace?.traceparent,
    )
    expect(traces).toHaveLength(4)
    for (const traceparent of traces) expect(traceparent).toMatch(new RegExp(`^00-${caller.traceId}-[0-9a-f]{16}-00$`))
    expect(recorded.spans).toEqual([])
  })

  test('is not taken from a request that joins the same request of an unsampled caller', async () => {
    const harness = LeaderHarness.leading()
    harness.request(commit(1, { trace: unsampled }))
    harness.request(commit())
    await voteAll(harness)
    expect(harness.take('decided')).toHaveLength(2)
    expect(recorded.spans).toEqual([])
    expect(recorded.open).toBe(0)
  })
})

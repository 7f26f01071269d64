import { context, ROOT_CONTEXT, SpanKind, SpanStatusCode, TraceFlags, trace } from '@opentelemetry/api'
import { InDoubt } from '@verdict/client'
import type { Reason } from '@verdict/protocol'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { idOf, parentOf, Recorded } from '../../../test/processes/telemetry/recorded.ts'
import { type Inventory, type Payments, recorded as record, ScriptedPeers } from './scripted-peers.ts'

const input = { account: 'ada', cents: 5 }
const insufficient: Reason = { code: 'insufficient-funds', message: 'Ada has nothing.', retryable: false }

let recorded: Recorded
beforeEach(() => {
  recorded = new Recorded()
})
afterEach(() => recorded[Symbol.dispose]())

function newPeers(): ScriptedPeers {
  const peers = new ScriptedPeers()
  recorded.follow(peers.simulation)
  peers.participant('inventory')
  return peers
}

/** The traceparent that names a span. */
function traceparentOf(name: string): string {
  const { traceId, spanId } = recorded.named(name).spanContext()
  return `00-${traceId}-${spanId}-01`
}

const debit = (verdict: Parameters<Parameters<ScriptedPeers['run']>[0]>[0], options = {}) =>
  verdict.transaction(async (tx) => {
    await tx.on<Payments>('payments').debit(input)
    await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
  }, options)

describe('the span of a transaction', () => {
  test.for(['onStart', 'onEnd'] as const)(
    'changes no outcome, though the service has an %s that throws',
    async (name) => {
      const processor = {
        [name]: () => {
          throw new TypeError('no such attribute')
        },
      }
      recorded[Symbol.dispose]()
      recorded = new Recorded({ processor })
      using _warnings = collectWarnings()
      const peers = newPeers()
      peers.participant('payments')
      expect(await peers.run((verdict) => debit(verdict))).toMatchObject({ outcome: 'committed' })
    },
  )

  test('has its calls and its commit as children, and their messages carry their contexts', async () => {
    const peers = newPeers()
    peers.participant('payments')
    const { receipt } = await peers.run((verdict) =>
      verdict.transaction(
        async (tx) => {
          await tx.on<Payments>('payments').debit(input)
          await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
        },
        { about: 'order 4711' },
      ),
    )
    const [transaction, ...children] = recorded.spans
    expect(transaction).toMatchObject({
      name: 'transaction',
      kind: SpanKind.INTERNAL,
      parentSpanContext: undefined,
      status: { code: SpanStatusCode.UNSET },
      attributes: {
        'verdict.transaction.id': receipt.id,
        'verdict.transaction.about': 'order 4711',
        'verdict.transaction.branches': 2,
        'verdict.mode': 'interactive',
        'verdict.outcome': 'committed',
        'verdict.path': 'logged',
      },
    })
    expect(children.map(({ name }) => name)).toEqual(['payments/debit', 'inventory/reserve', 'coordinator/commit'])
    for (const child of children) {
      expect(parentOf(child)).toBe(transaction && idOf(transaction))
      expect(child.kind).toBe(SpanKind.CLIENT)
      expect(child.attributes).toMatchObject({
        'rpc.system.name': 'verdict',
        'rpc.method': child.name,
        'verdict.transaction.id': receipt.id,
      })
    }
    expect(peers.calls.map(({ call }) => call.trace?.traceparent)).toEqual([
      traceparentOf('payments/debit'),
      traceparentOf('inventory/reserve'),
    ])
    expect(peers.commits[0]?.trace?.traceparent).toBe(traceparentOf('coordinator/commit'))
    expect(recorded.named('coordinator/commit').attributes).toMatchObject({ 'verdict.outcome': 'committed' })
  })

  test("is a child of the caller's span, and parent of the spans of the callback", async () => {
    const peers = newPeers()
    peers.participant('payments')
    const tracer = trace.getTracer('checkout')
    await peers.run((verdict) =>
      tracer.startActiveSpan('request', async (request) => {
        await verdict.transaction(async (tx) => {
          await tx.on<Payments>('payments').audit()
          await tracer.startActiveSpan('pay', async (pay) => {
            await tx.on<Payments>('payments').debit(input)
            pay.end()
          })
        })
        request.end()
      }),
    )
    const chain = ['payments/debit', 'pay', 'transaction', 'request'].map((name) => recorded.named(name))
    expect(chain.map(parentOf)).toEqual([...chain.slice(1).map(idOf), undefined])
    expect(parentOf(recorded.named('payments/audit'))).toBe(idOf(recorded.named('transaction')))
  })

  test('that is not sampled has no spans for its calls and its commit', async () => {
    const peers = newPeers()
    peers.participant('payments')
    const request = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), traceFlags: TraceFlags.NONE }
    await peers.run((verdict) => context.with(trace.setSpanContext(ROOT_CONTEXT, request), () => debit(verdict)))
    const [first, ...rest] = [...peers.calls.map(({ call }) => call), ...peers.commits].map((sent) => sent.trace)
    expect(first?.traceparent).toMatch(/^00-a{32}-[0-9a-f]{16}-00$/)
    expect(rest).toEqual([first, first])
    expect(recorded.spans).toEqual([])
  })

  test('of a one-shot has its commit as child', async () => {
    const peers = newPeers()
    peers.onCommit = () => ({ kind: 'read-only' })
    await peers.run((verdict) => {
      const reserve = verdict.call<Inventory>('inventory').reserve({ sku: 'tea' })
      return verdict.submit([verdict.call<Payments>('payments').audit(), reserve])
    })
    expect(recorded.spans.map(({ name }) => name)).toEqual(['transaction', 'coordinator/commit'])
    expect(recorded.named('transaction').attributes).toMatchObject({
      'verdict.mode': 'one-shot',
      'verdict.transaction.branches': 2,
      'verdict.path': 'read-only',
    })
  })

  test('of a refused call has the reason, and so has the call', async () => {
    const peers = newPeers()
    peers.participant('payments', () => ({ kind: 'refused', reason: insufficient }))
    await peers.runToError((verdict) => debit(verdict))
    expect(recorded.spans.map(({ name }) => name)).toEqual(['transaction', 'payments/debit'])
    for (const span of recorded.spans) {
      expect(span.status).toEqual({ code: SpanStatusCode.ERROR, message: insufficient.message })
      expect(span.attributes).toMatchObject({
        'error.type': insufficient.code,
        'verdict.reason.code': insufficient.code,
        'verdict.reason.message': insufficient.message,
      })
    }
    expect(recorded.named('transaction').attributes['verdict.outcome']).toBe('aborted')
  })

  test('that the group aborts has failed, and the call to the group has not', async () => {
    const peers = newPeers()
    peers.participant('payments')
    peers.onCommit = () => ({ kind: 'aborted', reason: insufficient })
    await peers.runToError((verdict) => debit(verdict))
    expect(recorded.named('transaction').status.code).toBe(SpanStatusCode.ERROR)
    const commit = recorded.named('coordinator/commit')
    expect(commit.status.code).toBe(SpanStatusCode.UNSET)
    expect(commit.attributes).toMatchObject({
      'verdict.outcome': 'aborted',
      'verdict.reason.code': insufficient.code,
    })
    expect(commit.attributes).not.toHaveProperty('error.type')
  })

  test('keeps what the callback threw', async () => {
    const peers = newPeers()
    const thrown = new TypeError('tea is not a number')
    await peers.runToError((verdict) => verdict.transaction(() => Promise.reject(thrown)))
    const { attributes, events } = recorded.named('transaction')
    expect(attributes).toMatchObject({ 'error.type': 'client-aborted', 'verdict.outcome': 'aborted' })
    expect(events).toMatchObject([{ name: 'exception', attributes: { 'exception.message': thrown.message } }])
  })

  test('without a reply is in doubt, and so is its commit, which was sent several times', async () => {
    const peers = newPeers()
    peers.participant('payments')
    peers.onCommit = () => 'silence'
    expect(await peers.runToError((verdict) => debit(verdict, { budgetMs: 100 }))).toBeInstanceOf(InDoubt)
    for (const name of ['transaction', 'coordinator/commit']) {
      expect(recorded.named(name)).toMatchObject({
        status: { code: SpanStatusCode.ERROR },
        attributes: { 'error.type': 'in-doubt', 'verdict.outcome': 'in-doubt' },
      })
    }
    const { events } = recorded.named('coordinator/commit')
    expect(events.map(({ name, attributes }) => [name, attributes?.['verdict.attempt']])).toEqual(
      peers.commits.slice(1).map((_, nth) => ['resent', nth + 2]),
    )
    expect(events.length).toBeGreaterThan(1)
    expect(new Set(peers.commits.map((commit) => commit.trace?.traceparent))).toEqual(
      new Set([traceparentOf('coordinator/commit')]),
    )
  })

  test('waits for the branches as an unsampled part of its commit, whatever else ended meanwhile', async () => {
    const peers = newPeers()
    peers.participant('payments')
    let requests: readonly [request: number, inbox: string] = [0, '']
    peers.onCommit = (_, nth) => {
      if (nth > 0) return { kind: 'committed', applied: true, hazards: [] }
      requests = [peers.lastRequest, peers.lastInbox]
      return 'silence'
    }
    await peers.run(async (verdict, world) => {
      const both = [debit(verdict), debit(verdict)]
      await Promise.race(both)
      const [{ id, digest } = expect.fail('no commit was requested')] = peers.commits
      const answer = { kind: 'committed', applied: false, hazards: [] } as const
      peers.reply(world, { type: 'decided', id, digest, epoch: peers.epoch, answer }, ...requests)
      await Promise.all(both)
    })
    const [first, , again] = peers.commits
    expect([again?.id, again?.wait]).toEqual([first?.id, 'applied'])
    expect(again?.trace?.traceparent).toBe(first?.trace?.traceparent.replace(/01$/, '00'))
  })

  test('that a participant cannot apply is a hazard', async () => {
    const peers = newPeers()
    peers.participant('payments')
    const hazards = [{ participant: 'payments' as never, kind: 'effects-lost', note: 'gone' }] as const
    peers.onCommit = () => ({ kind: 'committed', applied: true, hazards })
    await peers.runToError((verdict) => debit(verdict))
    expect(recorded.named('transaction').attributes).toMatchObject({
      'verdict.outcome': 'hazard',
      'error.type': 'committed-with-hazards',
    })
    expect(recorded.named('coordinator/commit').attributes['verdict.outcome']).toBe('hazard')
  })
})

test('a look links to the trace of the transaction that it found, and has its own', async () => {
  const peers = newPeers()
  const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'
  peers.onLook = () => record('committed', { trace: { traceparent } })
  await peers.run((verdict) => debit(verdict, { id: verdict.newId() }))
  const look = recorded.named('coordinator/look')
  expect(look.links.map((link) => link.context.traceId)).toEqual(['0af7651916cd43dd8448eb211c80319c'])
  expect(look.attributes['verdict.outcome']).toBe('committed')
  expect(parentOf(look)).toBe(idOf(recorded.named('transaction')))
  expect(peers.requests.find((requests) => requests.type === 'look')).toMatchObject({
    trace: { traceparent: traceparentOf('coordinator/look') },
  })
})

describe('without an SDK', () => {
  beforeEach(() => trace.disable())

  const sent = async (): Promise<unknown> => {
    const peers = newPeers()
    peers.participant('payments')
    await peers.run((verdict) => debit(verdict))
    return [peers.calls[0]?.call.trace, peers.commits[0]?.trace]
  }

  test('messages carry no context', async () => {
    expect(await sent()).toEqual([undefined, undefined])
  })

  test('messages carry the active context of another tracer', async () => {
    const foreign = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), traceFlags: 1 }
    const traceparent = `00-${foreign.traceId}-${foreign.spanId}-01`
    const active = trace.setSpanContext(context.active(), foreign)
    expect(await context.with(active, sent)).toEqual([{ traceparent }, { traceparent }])
  })
})

describe('metrics', () => {
  const attributesOf = async (name: string): Promise<unknown> =>
    (await recorded.points(name)).map(({ attributes }) => attributes)

  test('of transactions and calls have durations by outcome and method', async () => {
    const peers = newPeers()
    peers.participant('payments')
    await peers.run((verdict) => debit(verdict))
    expect(await attributesOf('verdict.client.transaction.duration')).toEqual([
      { 'verdict.mode': 'interactive', 'verdict.outcome': 'committed', 'verdict.path': 'logged' },
    ])
    expect(await attributesOf('rpc.client.call.duration')).toEqual([
      { 'rpc.system.name': 'verdict', 'rpc.method': 'payments/debit' },
      { 'rpc.system.name': 'verdict', 'rpc.method': 'inventory/reserve' },
      { 'rpc.system.name': 'verdict', 'rpc.method': 'coordinator/commit' },
    ])
    const [{ value } = {}] = await recorded.points('verdict.client.transaction.duration')
    expect(value).toMatchObject({ count: 1 })
  })

  test('name only codes that the protocol defines, and only operations that are there', async () => {
    const peers = newPeers()
    const reasons = [
      insufficient,
      { ...insufficient, code: 'unknown-operation' },
      { ...insufficient, code: 'lock-timeout' },
    ]
    peers.participant('payments', (_, nth) => ({ kind: 'refused', reason: reasons[nth] ?? insufficient }))
    await peers.run(async (verdict) => {
      for (const _ of reasons) await expect(debit(verdict)).rejects.toThrow('aborted')
    })
    expect(await attributesOf('rpc.client.call.duration')).toMatchObject([
      { 'rpc.method': 'payments/debit', 'error.type': '_OTHER' },
      { 'rpc.method': '_OTHER', 'error.type': 'unknown-operation' },
      { 'rpc.method': 'payments/debit', 'error.type': 'lock-timeout' },
    ])
    expect(await attributesOf('verdict.client.transaction.duration')).toMatchObject([
      { 'error.type': '_OTHER', 'verdict.outcome': 'aborted' },
      { 'error.type': 'unknown-operation' },
      { 'error.type': 'lock-timeout' },
    ])
  })

  test('count refusals because of a limit, by the name of the limit', async () => {
    const peers = newPeers()
    peers.participant('payments')
    await peers.run(async (verdict) => {
      const large = 'x'.repeat(70_000)
      const audit = verdict.call<Payments>('payments').audit()
      const half = verdict.call('payments')['store']?.('x'.repeat(60_000)) ?? audit
      const everybody = Array.from({ length: 129 }, (_, nth) => ({ ...audit, participant: `p${nth}` as never }))
      expect(() => verdict.call('payments')['store']?.(large)).toThrow('the limit is 65536')
      await expect(verdict.transaction((tx) => tx.on('payments')['store']?.(large))).rejects.toThrow(
        'the limit is 65536',
      )
      await expect(verdict.submit(Array.from({ length: 65 }, () => audit))).rejects.toThrow('at most')
      await expect(verdict.submit(everybody)).rejects.toThrow('at most')
      await expect(verdict.submit(Array.from({ length: 9 }, () => half))).rejects.toThrow('the limit for one submit is')
    })
    const refusals = await recorded.points('verdict.limit.refusals')
    expect(Object.fromEntries(refusals.map(({ attributes, value }) => [attributes['verdict.limit'], value]))).toEqual({
      maxPayloadBytes: 2,
      maxOperationsPerBranch: 1,
      maxBranches: 1,
      maxOperationsBytes: 1,
    })
  })

  test('count results after retries by participant, with an error type only for failures', async () => {
    const peers = newPeers()
    const locked = { code: 'lock-timeout', message: 'Waited too long.', retryable: true }
    const reasons = [insufficient, { ...insufficient, code: 'invalid-input' }, locked, locked]
    peers.participant('payments', (_, nth) => {
      const reason = reasons[nth]
      return reason ? { kind: 'refused', reason: { ...reason, participant: 'payments' } } : { value: 'done' }
    })
    await peers.run(async (verdict) => {
      for (const _ of reasons.slice(1)) await expect(debit(verdict)).rejects.toThrow('aborted')
      await debit(verdict, { retry: 'contention' })
    })
    const points = await recorded.points('verdict.client.results')
    expect(points.map(({ attributes, value }) => [attributes, value])).toEqual([
      [{ 'verdict.participant': 'payments' }, 3],
      [{ 'verdict.participant': 'payments', 'error.type': 'lock-timeout' }, 1],
      [{ 'verdict.participant': 'inventory' }, 1],
    ])
  })

  test('have the number of open requests', async () => {
    const peers = newPeers()
    const waiting = async (): Promise<unknown> =>
      (await recorded.points('verdict.client.requests.waiting')).map(({ value }) => value)
    let during: unknown
    peers.participant('payments')
    await peers.run(async (verdict) => {
      await verdict.transaction(async (tx) => {
        const called = tx.on<Payments>('payments').debit(input)
        await Promise.resolve()
        during = await waiting()
        await called
      })
    })
    expect(during).toEqual([1])
    expect(await waiting()).toEqual([0])
  })
})

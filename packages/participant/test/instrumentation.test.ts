import { systemClock } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { Instrumentation } from '../src/telemetry/instrumentation.ts'
import { idOf, instanceOf, me, nonceOf, payloadOf } from './names.ts'
import { Recorded } from './recorded.ts'

const instance = instanceOf(1)

/** The instrumentation of an instance that has no operations. */
function instrumentation(): Instrumentation {
  return new Instrumentation({
    participant: me,
    instance,
    operations: {},
    clock: systemClock,
    traceOf: () => undefined,
    openedAtMs: () => undefined,
    branches: () => ({}),
    inDoubt: () => ({ count: 0, oldestMs: 0 }),
    troubles: () => 0,
    calls: () => undefined,
    failingAttempts: () => 0,
    failingChecks: () => ({}),
  })
}

test('the span of a job names its key and even an unknown operation, and its metrics name neither', async () => {
  using recorded = new Recorded()
  const watch = instrumentation()
  const job = { id: idOf(1), operation: 'sned', key: `${idOf(1)}.1`, trace: undefined, attempt: 1 }
  await watch.deferred(job, async () => ({ kind: 'done' }))
  watch.attemptFailed(job.operation, 'interrupted')
  expect(recorded.spans).toMatchObject([
    { name: `${me}/_OTHER`, attributes: { 'verdict.call.operation': 'sned', 'verdict.call.key': job.key } },
  ])
  for (const metric of ['rpc.server.call.duration', 'verdict.participant.calls.failed_attempts']) {
    const points = await recorded.points(metric)
    expect(points).toMatchObject([{ attributes: { 'rpc.method': '_OTHER' } }])
    expect(points.flatMap(({ attributes }) => Object.values(attributes)).join()).not.toMatch(
      new RegExp(`sned|${idOf(1)}`),
    )
  }
})

test('messages whose handling threw do not pile up: the oldest of ten thousand are dropped', () => {
  using recorded = new Recorded()
  const watch = instrumentation()
  const replyTo = { inbox: 'an inbox', request: 1 }
  const call = { type: 'call', nonce: nonceOf(1), n: 1, operation: 'read', args: payloadOf({}), leftMs: 1 } as const
  for (let n = 0; n <= 10_000; n += 1) {
    watch.arrived({ kind: 'call', message: { ...call, id: idOf(n) }, replyTo }, () => undefined)
  }
  for (const n of [0, 1]) {
    watch.leaving({ type: 'result', id: idOf(n), n: 1, instance, result: { kind: 'busy' } }, replyTo)
  }
  expect(recorded.spans.map(({ attributes }) => attributes['verdict.transaction.id'])).toEqual([idOf(1)])
})

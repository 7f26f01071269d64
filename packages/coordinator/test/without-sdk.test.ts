import { metrics, trace as tracing } from '@opentelemetry/api'
import { TracerProvider } from '@opentelemetry/sdk-trace'
import { canSkipSpan, ifRecording } from '@verdict/protocol/internal'
import { tracerOf } from '@verdict/protocol/telemetry'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { LeaderHarness } from './leader-harness.ts'
import { commit, trace, voteAll } from './traced.ts'

beforeEach(() => {
  // The API keeps its registry after the SDK of an earlier test has stopped.
  const registry = Symbol.for('opentelemetry.js.api.1')
  vi.stubGlobal(registry, undefined)
  Reflect.deleteProperty(globalThis, registry)
  tracerOf('test', '1').startSpan('first')
})
afterEach(() => {
  tracing.disable()
  vi.unstubAllGlobals()
})

test('a process without an SDK skips spans and metrics', () => {
  expect(canSkipSpan()).toBe(true)
  expect(ifRecording(metrics.getMeter('test'))).toBeUndefined()
})

test('a leader without an SDK passes the trace context on', async () => {
  const harness = LeaderHarness.leading()
  harness.request(commit())
  await voteAll(harness)
  expect(harness.take('outcome').map(({ message }) => message.trace)).toEqual([trace, trace])
})

test('an SDK that is registered in the middle of a commit traces its outcomes', async () => {
  const harness = LeaderHarness.leading()
  const { trace: _, ...untraced } = commit()
  harness.request(untraced)
  tracing.setGlobalTracerProvider(new TracerProvider())
  await voteAll(harness)
  expect(harness.take('outcome').filter(({ message }) => message.trace !== undefined)).toHaveLength(2)
})

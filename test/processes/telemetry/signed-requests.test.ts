import { context, propagation, ROOT_CONTEXT, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { expect, onTestFinished, test } from 'vitest'
import { withActiveSpan } from '../../../packages/context/src/http/trace-headers.ts'

const traceId = 'a'.repeat(32)
const spans = { caller: 'b'.repeat(16), Verdict: 'c'.repeat(16) }
const parent = (spanId: string) => `traceparent: 00-${traceId}-${spanId}-01`

test.each([
  ['Authorization: Bearer xsignx', 'Verdict'],
  ['Signature-Input: sig1=("traceparent")', 'caller'],
  ['X-Hmac: 1f', 'caller'],
  ['Authorization: AWS4-HMAC-SHA256 SignedHeaders=host;traceparent', 'caller'],
] as const)('with %s, the route gets the traceparent of %s', (line, whose) => {
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  propagation.setGlobalPropagator(new W3CTraceContextPropagator())
  onTestFinished(() => {
    context.disable()
    propagation.disable()
  })
  const active = trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId: spans.Verdict, traceFlags: 1 })
  expect(context.with(active, () => withActiveSpan([line, parent(spans.caller)]))).toEqual([line, parent(spans[whose])])
})

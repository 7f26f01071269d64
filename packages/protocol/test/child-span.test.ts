import { INVALID_SPAN_CONTEXT, ROOT_CONTEXT, type SpanContext, trace } from '@opentelemetry/api'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { Recorded } from '../../../test/processes/telemetry/recorded.ts'
import { startChildSpan } from '../src/telemetry/index.ts'

const options = () => ({ attributes: { part: true } })

let recorded: Recorded
beforeEach(() => {
  recorded = new Recorded()
})
afterEach(() => recorded[Symbol.dispose]())

function whole(traceFlags: number): SpanContext {
  return { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), traceFlags }
}

describe('a child span', () => {
  test('is a separate span, even if its parent has ended', () => {
    const tracer = trace.getTracer('test')
    const span = tracer.startSpan('whole')
    const within = trace.setSpan(ROOT_CONTEXT, span)
    span.end()
    startChildSpan(tracer, 'part', within, options).end()
    const part = recorded.named('part')
    expect(part.parentSpanContext).toMatchObject({ spanId: span.spanContext().spanId })
    expect(part.attributes).toEqual({ part: true })
  })

  test.each([whole(0), INVALID_SPAN_CONTEXT])(
    'has the identity of a parent that is not sampled, and no attributes',
    (context) => {
      const within = trace.setSpanContext(ROOT_CONTEXT, context)
      const part = startChildSpan(trace.getTracer('test'), 'part', within, () => {
        throw new Error('Attributes were made for nothing.')
      })
      expect(part.isRecording()).toBe(false)
      expect(part.spanContext()).toEqual(context)
    },
  )
})

import { type Context, INVALID_SPAN_CONTEXT, ROOT_CONTEXT } from '@opentelemetry/api'
import { afterEach, expect, test, vi } from 'vitest'
import { context, logs, metrics, propagation, trace } from '../src/registered-api.ts'

// test/compatibility/dependencies has the same cases with real SDKs.

/** Registers providers as version 1.3 of the API does. */
const register = (providers: object) =>
  vi.stubGlobal(Symbol.for('opentelemetry.js.api.1'), { version: '1.3.0', ...providers })

afterEach(() => vi.unstubAllGlobals())

test('a tracer uses a provider that an older API registers later, and its spans accept links', () => {
  const tracer = trace.getTracer('verdict')
  const startSpan = vi.fn(() => ({}))
  register({ trace: { getTracer: () => ({ startSpan }) } })
  const span = tracer.startSpan('commit')
  expect(startSpan).toHaveBeenCalledWith('commit', undefined, ROOT_CONTEXT)
  expect(span.addLink({ context: INVALID_SPAN_CONTEXT })).toBe(span)
})

test("the active span is tracked by an older API's context manager", () => {
  let active = ROOT_CONTEXT
  const enter = (within: Context, run: () => unknown) => {
    active = within
    return run()
  }
  register({ context: { active: () => active, with: enter } })
  const span = trace.wrapSpanContext(INVALID_SPAN_CONTEXT)
  expect(context.with(trace.setSpan(ROOT_CONTEXT, span), () => trace.getActiveSpan())).toBe(span)
})

test("a meter of an older API's provider counts, and accepts gauges", () => {
  const add = vi.fn()
  register({ metrics: { getMeter: () => ({ createCounter: () => ({ add }) }) } })
  const meter = metrics.getMeter('verdict')
  meter.createGauge('leading').record(1)
  meter.createCounter('commits').add(2)
  expect(add).toHaveBeenCalledWith(2)
})

test("headers are read and written by an older API's propagator", () => {
  const found = ROOT_CONTEXT.setValue(Symbol('span'), 1)
  const inject = vi.fn()
  register({ propagation: { inject, extract: () => found } })
  propagation.inject(propagation.extract(ROOT_CONTEXT, {}), {})
  expect(inject).toHaveBeenCalledWith(found, {}, { set: expect.any(Function) })
})

test('a logger is disabled until a provider is registered', () => {
  register({})
  const logger = logs.getLogger('verdict')
  expect(logger.enabled()).toBe(false)
  register({ logs: { getLogger: () => ({ enabled: () => true }) } })
  expect(logger.enabled()).toBe(true)
})

import { z } from 'zod'
import { boundedText, matching, objectOf } from './schema.ts'

const traceparentPattern = /^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$/

/** Characters of a `tracestate`: the length that W3C requires every system to pass on. */
export const maxTracestateLength = 512

function isTraceparent(text: string): boolean {
  return traceparentPattern.test(text)
}

/** W3C trace context, as it travels with each message and is stored in records. */
export interface TraceContext {
  /** The span that sends the message, in the format of W3C Trace Context. */
  readonly traceparent: string
  readonly tracestate?: string
}

export const trace: z.ZodType<TraceContext> = objectOf<TraceContext>()({
  traceparent: matching<string>(isTraceparent, 'a W3C traceparent'),
  tracestate: z.exactOptional(boundedText(0, maxTracestateLength)),
})

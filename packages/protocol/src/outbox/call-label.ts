import { z } from 'zod'
import { foldText } from '../messages/search.ts'
import { maxLabelLength } from '../model/limits.ts'
import { boundedText } from '../model/schema.ts'
import { type TraceContext, trace } from '../model/trace.ts'

// The label (`about`) of a job is stored and relayed inside its trace context. Every store already keeps that as a
// whole, and copies it to the jobs that a job defers. A release without labels ignores the additional fields.

/** Both fields are in Base64, because a database may be unable to store some characters in JSON. */
interface LabelledTrace extends TraceContext {
  readonly about?: string
  /** The label as `searchBytes` returns it, so that SQL can search it by the rules of JavaScript. */
  readonly folded?: string
}

/** A trace context must have a `traceparent`. W3C defines this value as invalid, so no span is linked to it. */
const noTraceparent = `00-${'0'.repeat(32)}-${'0'.repeat(16)}-00`

/** Bytes of a folded label that can be searched. Only labels with ligatures of whole words are longer. */
const maxFoldedBytes = 4 * maxLabelLength

/** Adds a label to the trace context of a job, or replaces its label. */
export function withLabel(context: TraceContext | undefined, label: string): TraceContext {
  const labelled: LabelledTrace = {
    traceparent: noTraceparent,
    ...context,
    about: Buffer.from(label).toString('base64'),
    folded: searchBytes(label).subarray(0, maxFoldedBytes).toString('base64'),
  }
  return labelled
}

/** Returns the label in the trace context of a job, as a field that is absent if the job has none. */
export function labelField(context: LabelledTrace | null | undefined): { readonly about?: string } {
  const about = context?.about && Buffer.from(context.about, 'base64').toString().slice(0, maxLabelLength)
  return about ? { about } : {}
}

/** Returns the `traceparent` of a job, unless its trace context only carries a label. */
export function traceparentOf(context: TraceContext | undefined): string | undefined {
  return context?.traceparent === noTraceparent ? undefined : context?.traceparent
}

/** The form in which labels and search texts are compared: in UTF-8, and without differences of case. */
export function searchBytes(text: string): Buffer {
  return Buffer.from(foldText(text))
}

/** Whether a label contains a text, as in the search for transactions. */
export function labelContains(label: string | undefined, text: string): boolean {
  return label !== undefined && searchBytes(label).includes(searchBytes(text))
}

/** The trace context of a relayed job. Its label is encoded again, because SQL fails on a value that is not Base64. */
export const relayedTrace: z.ZodType<TraceContext> = z
  .intersection(trace, z.object({ about: z.exactOptional(boundedText(1, 4 * maxLabelLength)) }))
  .transform((received) => {
    const { about: _, ...context } = received
    const { about } = labelField(received)
    return about === undefined ? context : withLabel(context, about)
  })

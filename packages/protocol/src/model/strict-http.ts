import type { z } from 'zod'
import { boundedText, listOf, objectOf } from './schema.ts'

/** Every call carries the origins, so they must stay small beside its arguments. */
export const maxAllowedOrigins = 100

/** A scheme, the longest DNS name and a port. */
export const maxOriginLength = 270

/** Makes a service of 0.11.0 refuse requests that would outlive an abort. Later releases always refuse them. */
export interface StrictHttp {
  /** The origins to which writing requests may still use the network. */
  readonly allow: readonly string[]
}

export const strictHttp: z.ZodType<StrictHttp> = objectOf<StrictHttp>()({
  allow: listOf(boundedText(1, maxOriginLength), 0, maxAllowedOrigins),
})

import type { z } from 'zod'
import { boundedText, listOf, objectOf } from './schema.ts'

/** Every call of a strict transaction carries the origins, so they must stay small beside its arguments. */
export const maxAllowedOrigins = 100

/** A scheme, the longest DNS name and a port. */
export const maxOriginLength = 270

/** The strict mode of `joinHttp`, as it travels with a transaction. */
export interface StrictHttp {
  /** The origins to which writing requests may still use the network. */
  readonly allow: readonly string[]
}

export const strictHttp: z.ZodType<StrictHttp> = objectOf<StrictHttp>()({
  allow: listOf(boundedText(1, maxOriginLength), 0, maxAllowedOrigins),
})

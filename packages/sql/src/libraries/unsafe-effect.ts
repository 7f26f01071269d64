import { ResourceUnfitError } from '@verdict/participant'
import type { UnsafeEffect } from '@verdict/protocol/internal'

/** Marks the effect of a library's changed internals as wrong data, so that the resource does not start. */
export function unsafe(result: string): UnsafeEffect {
  return { result, Refusal: ResourceUnfitError }
}

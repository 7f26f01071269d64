import { z } from 'zod'
import { maxTextLength } from '../model/limits.ts'
import { boundedText, label, type MessageSchema, objectOf } from '../model/schema.ts'

/** The reply to a request that cannot be read or used. */
export interface Failure {
  readonly type: 'failure'
  /** `malformed-message`, `unsupported-version`, or another machine-readable code. */
  readonly code: string
  /** What was found, and what was expected. */
  readonly message: string
}

export const failure: MessageSchema<Failure> = objectOf<Failure>()({
  type: z.literal('failure'),
  code: label(),
  message: boundedText(0, 2 * maxTextLength),
})

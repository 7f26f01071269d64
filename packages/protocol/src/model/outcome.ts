import { z } from 'zod'

/** How a transaction ended. No other kind of reply is a decision. */
export type Outcome = 'committed' | 'aborted'

export const outcome: z.ZodType<Outcome> = z.enum(['committed', 'aborted'])

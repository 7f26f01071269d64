import { defineParticipant } from '@verdict/participant'
import { memoryResource, type SimulatedSession } from '@verdict/testing'
import { z } from 'zod'

export const payments = defineParticipant({
  name: 'payments',
  resource: memoryResource({ anna: 10 }),
  callers: ['checkout'],
  operations: {
    charge: { input: z.number(), run: (cents, { table }: SimulatedSession) => table.add('anna', -cents) },
  },
})
export type Payments = typeof payments

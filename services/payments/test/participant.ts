import { defineParticipant, refuse } from 'verdict'
import { postgres } from 'verdict/postgres'
import { charge, chargeSchema } from '../src/payments.ts'

/** Offers the code of the service's route as an operation, because `crashTest` cannot call a route. */
export function definePayments(connectionString: string) {
  return defineParticipant({
    name: 'payments',
    resource: postgres({ connectionString }),
    callers: ['checkout', 'audit', 'teller'],
    operations: {
      charge: {
        input: chargeSchema,
        async run(input, { sql }) {
          const refusal = await charge(sql, input)
          if (refusal) throw refuse(refusal.code, refusal.message)
        },
      },
    },
  })
}

export type Payments = ReturnType<typeof definePayments>

import { defineParticipant } from 'verdict'
import { mysql } from 'verdict/mysql'
import { earn, earningSchema } from '../src/loyalty.ts'

/** Offers the code of the service's route as an operation, because `crashTest` cannot call a route. */
export function defineLoyalty(uri: string) {
  return defineParticipant({
    name: 'loyalty',
    resource: mysql({ uri, allowRepeatableRead: true }),
    operations: {
      earn: { input: earningSchema, run: (input, { sql }) => earn(sql, input) },
    },
  })
}

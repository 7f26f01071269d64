import { defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'
import { orderSchema, saveOrder } from '../src/orders.ts'

/** Offers the code of the service's route as an operation, because `crashTest` cannot call a route. */
export function defineOrders(connectionString: string) {
  return defineParticipant({
    name: 'orders',
    resource: postgres({ connectionString }),
    callers: ['checkout', 'audit', 'teller'],
    operations: {
      place: { input: orderSchema, run: (input, { sql }) => saveOrder(sql, input) },
    },
  })
}

export type Orders = ReturnType<typeof defineOrders>

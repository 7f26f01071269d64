import { defineParticipant, refuse } from 'verdict'
import { lmdb } from 'verdict/lmdb'
import { type Delivered, reservationSchema, reserve } from '../src/inventory.ts'

/** Offers the code of the service's route as an operation, because `crashTest` cannot call a route. */
export function defineInventory(path: string, delivered: Delivered) {
  return defineParticipant({
    name: 'inventory',
    resource: lmdb({ path }),
    callers: ['checkout', 'audit', 'teller'],
    operations: {
      reserve: {
        input: reservationSchema,
        async run(input, { store }) {
          const refusal = await reserve(store, delivered, input)
          if (refusal) throw refuse(refusal.code, refusal.message)
        },
      },
    },
  })
}

export type Inventory = ReturnType<typeof defineInventory>

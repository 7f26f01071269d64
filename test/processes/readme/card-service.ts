/**
 * A service that charges cards, and one that cancels orders. The test of docs/guides/outbox.md kills the first one
 * between request and commit.
 */
import { defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'
import { cancel } from '../../../examples/outbox/cancel.ts'
import { charge } from '../../../examples/outbox/charge.ts'

export function defineCards(connectionString: string) {
  return defineParticipant({
    name: 'cards',
    resource: postgres({ connectionString }),
    callers: ['cards', 'checkout', 'shop'],
    operations: { charge },
  })
}
export type Cards = ReturnType<typeof defineCards>

export function defineOrders(connectionString: string) {
  return defineParticipant({
    name: 'orders',
    resource: postgres({ connectionString }),
    callers: ['cards', 'checkout', 'shop'],
    operations: { cancel },
  })
}
export type Orders = ReturnType<typeof defineOrders>

if (import.meta.main) {
  await defineCards(process.env['DATABASE_URL'] ?? '').serve()
  console.log('serving')
}

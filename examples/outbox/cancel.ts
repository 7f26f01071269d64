import { type DeferredCallContext, refuse } from 'verdict'
import type { PostgresSession } from 'verdict/postgres'

export async function cancel({ order }: { order: number }, { sql, refusal }: DeferredCallContext & PostgresSession) {
  // `checkout` reports the refusal if an operator gives up a charge that has not reached `cards` yet.
  const isTrusted = refusal?.participant === 'cards' || refusal?.participant === 'checkout'
  if (!isTrusted || refusal.operation !== 'charge' || refusal.deferredBy !== 'checkout') {
    throw refuse('not-allowed', 'Only a failed charge that checkout has deferred can cancel an order.')
  }
  await sql.query('update orders set state = $2 where id = $1', [order, refusal.code])
}

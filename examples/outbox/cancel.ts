import type { DeferredCallContext } from 'verdict'
import type { PostgresSession } from 'verdict/postgres'

export async function cancel({ order }: { order: number }, { sql, refusal }: DeferredCallContext & PostgresSession) {
  await sql.query('update orders set state = $2 where id = $1', [order, refusal?.code])
}

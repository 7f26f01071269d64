import type { Pool } from 'pg'

/** Runs one step of a saga until it succeeds, and stores its result. */
export type RunStep = <Result>(name: string, run: () => Promise<Result>) => Promise<Result>

/** Returns whether the item was available. The saga's id, a UUID, makes each step safe to repeat. */
export type OrderSaga = (step: RunStep, id: string, sku: string) => Promise<boolean>

/** The README's order as a saga with two steps and a compensation. */
export function orderSaga(pool: Pool, stockUrl: string): OrderSaga {
  return async (step, id, sku) => {
    await step('insert', async () => {
      await pool.query('insert into orders (id, sku) values ($1, $2) on conflict do nothing', [id, sku])
    })
    const isReserved = await step('reserve', async () => {
      const headers = { 'idempotency-key': id }
      const { status } = await fetch(`${stockUrl}/items/${sku}/reservations`, { method: 'POST', headers })
      if (status >= 500) throw new Error(`stock responded with status ${status}.`)
      return status === 201
    })
    if (!isReserved)
      await step('cancel', async () => {
        await pool.query('delete from orders where id = $1', [id])
      })
    return isReserved
  }
}

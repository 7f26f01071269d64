import { DBOS } from '@dbos-inc/dbos-sdk'
import type { Pool } from 'pg'
import { launchDbos } from '../transfer/saga.ts'

/** The README's order as a saga with two steps and a compensation. The workflow's id makes each step safe to repeat. */
export async function startOrderSaga(
  pool: Pool,
  databaseUrl: string,
  stockUrl: string,
): Promise<(sku: string) => Promise<void>> {
  const step = <Result>(name: string, run: () => Promise<Result>): Promise<Result> =>
    DBOS.runStep(run, { name, retriesAllowed: true })

  async function placeOrder(sku: string): Promise<void> {
    const id = String(DBOS.workflowID)
    await step('insert', async () => {
      await pool.query('insert into orders (id, sku) values ($1, $2) on conflict do nothing', [id, sku])
    })
    const isReserved = await step('reserve', async () => {
      const headers = { 'idempotency-key': id }
      const { status } = await fetch(`${stockUrl}/items/${sku}/reservations`, { method: 'POST', headers })
      if (status >= 500) throw new Error(`stock responded with status ${status}.`)
      return status === 201
    })
    if (isReserved) return
    await step('cancel', async () => {
      await pool.query('delete from orders where id = $1', [id])
    })
    throw new Error(`The item ${sku} is sold out.`)
  }

  const workflow = DBOS.registerWorkflow(placeOrder, { name: 'order' })
  await launchDbos(databaseUrl)
  return workflow
}

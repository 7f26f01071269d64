import { DBOS } from '@dbos-inc/dbos-sdk'
import { launchDbos } from '../transfer/saga.ts'
import type { OrderSaga, RunStep } from './order-saga.ts'

/** Returns the function that places an order as a workflow of DBOS. */
export async function startDbosOrders(saga: OrderSaga, databaseUrl: string): Promise<(sku: string) => Promise<void>> {
  const step: RunStep = (name, run) => DBOS.runStep(run, { name, retriesAllowed: true })
  const placeOrder = async (sku: string): Promise<void> => {
    if (!(await saga(step, String(DBOS.workflowID), sku))) throw new Error(`The item ${sku} is sold out.`)
  }
  const workflow = DBOS.registerWorkflow(placeOrder, { name: 'order' })
  await launchDbos(databaseUrl)
  return workflow
}

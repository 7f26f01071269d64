import type { LmdbStore } from 'verdict/lmdb'
import { z } from 'zod'

/** The opening stock of each item. The store has an item only after its first reservation. */
export type Delivered = Readonly<Record<string, number>>

export const reservationSchema = z.object({
  orderId: z.string().min(1),
  sku: z.string().min(1),
  quantity: z.number().int().positive(),
})

const stocked = z.number().int().nonnegative().optional()

/** Reserves the items of an order, or returns why it cannot. */
export async function reserve(
  store: LmdbStore,
  delivered: Delivered,
  { orderId, sku, quantity }: z.infer<typeof reservationSchema>,
): Promise<{ code: string; message: string } | undefined> {
  const left = stocked.parse(await store.getForUpdate(`stock/${sku}`)) ?? delivered[sku]
  if (left === undefined) return { code: 'unknown-item', message: `There is no item ${sku}.` }
  if (left < quantity) return { code: 'out-of-stock', message: `${left} of ${sku} are left, ${quantity} were ordered.` }
  await store.put(`stock/${sku}`, left - quantity)
  await store.put(`reservation/${orderId}`, { sku, quantity })
  return undefined
}

export async function countReserved(store: LmdbStore, delivered: Delivered): Promise<number> {
  let reserved = 0
  for (const [sku, quantity] of Object.entries(delivered))
    reserved += quantity - (stocked.parse(await store.get(`stock/${sku}`)) ?? quantity)
  return reserved
}

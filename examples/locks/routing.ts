import { connect } from 'verdict'
import { z } from 'zod'
import type { Inventory } from './inventory.ts'

const verdict = await connect<{ inventory: Inventory }>({ owner: 'routing' })
const routing = verdict.setting('orders/routing', z.object({ warehouse: z.enum(['north', 'south']) }))

using seen = await routing.watch() // as every instance of a service does
await verdict.transaction(async (tx) => {
  await tx.on('inventory').add({ sku: 'north', quantity: -5 })
  await tx.on('inventory').add({ sku: 'south', quantity: 5 })
  await tx.set(routing, { warehouse: 'south' }) // the stock and the way to it, or neither
})
for await (const now of seen) {
  if (now === undefined) continue
  console.log(`orders go to ${now.value.warehouse}`)
  break
}

import { startService } from 'verdict'
import { z } from 'zod'
import type { Inventory } from './inventory.ts'

const verdict = await startService<{ inventory: Inventory }>({ name: 'routing' })
const routing = verdict.setting('orders/routing', z.object({ warehouse: z.enum(['north', 'south']) }))

using changes = await routing.watch() // Every instance of the service would watch the setting.
await verdict.transaction(async (tx) => {
  if ((await tx.get(routing))?.warehouse === 'south') return // Another run has moved the stock.
  await tx.on('inventory').add({ sku: 'north', quantity: -5 })
  await tx.on('inventory').add({ sku: 'south', quantity: 5 })
  await tx.set(routing, { warehouse: 'south' }) // The stock and the routing change together.
})
for await (const current of changes) {
  if (current?.value.warehouse !== 'south') continue
  console.log(`orders go to ${current.value.warehouse}`)
  break
}

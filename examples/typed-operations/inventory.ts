import { refuse, startService } from 'verdict'
import { lmdb } from 'verdict/lmdb'
import { z } from 'zod'

const inventory = await startService({
  name: 'inventory',
  database: lmdb({ path: './stock' }),
  callers: ['orders'],
  operations: {
    add: {
      input: z.object({ sku: z.string(), quantity: z.number().int() }),
      async run({ sku, quantity }, { store }) {
        const left = Number((await store.getForUpdate(sku)) ?? 10) + quantity // Each item starts with a stock of 10.
        if (left < 0) throw refuse('out-of-stock', { sku, missing: -left })
        await store.put(sku, left)
        return left
      },
    },
  },
})
export type Inventory = typeof inventory

console.log('inventory is ready')

import { startService } from 'verdict'
import type { Inventory } from './inventory.ts'

const verdict = await startService<{ inventory: Inventory }>({ name: 'nightly' })
const done = verdict.setting<string>('nightly/done')
const today = new Date().toISOString().slice(0, 10)

const { value } = await verdict.transaction(
  async (tx) => {
    if ((await tx.get(done)) === today) return 'already done'
    await tx.on('inventory').add({ sku: 'mug', quantity: 10 })
    await tx.set(done, today) // Commits together with the work, or not at all.
    return 'done'
  },
  { retry: 'contention' },
)
console.log(value)

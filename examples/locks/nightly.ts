import { startService } from 'verdict'
import type { Inventory } from './inventory.ts'

const verdict = await startService<{ inventory: Inventory }>({ name: 'nightly' })
const done = verdict.setting<string>('nightly/done')
const today = new Date().toISOString().slice(0, 10)

const { value } = await verdict.transaction(
  async (tx) => {
    const lastDay = (await tx.get(done)) ?? ''
    if (lastDay >= today) return 'already done' // A delayed run must not set the date back.
    await tx.on('inventory').add({ sku: 'mug', quantity: 10 })
    await tx.set(done, today) // Commits together with the work, or not at all.
    return 'done'
  },
  { retry: 'contention' },
)
console.log(value)

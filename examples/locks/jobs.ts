import { LeaseUnavailable, startService } from 'verdict'
import type { Inventory } from './inventory.ts'

const verdict = await startService<{ inventory: Inventory }>({ name: 'jobs' })
for (const sku of ['pot', 'cup', 'pan']) {
  try {
    await using lease = await verdict.lock(`jobs/${sku}`, { waitMs: 0 }) // Throws if the lock is taken.
    const done = verdict.setting<boolean>(`jobs/${sku}/done`)
    const { value } = await lease.transaction(async (tx) => {
      if (await tx.get(done)) return false
      await tx.set(done, true)
      await tx.on('inventory').add({ sku, quantity: 5 })
      return true
    })
    if (value) console.log(`did ${sku}`)
  } catch (error) {
    if (!(error instanceof LeaseUnavailable)) throw error // Skip jobs that another process is running.
  }
}

// Each job is done exactly once, because the transaction marks the job as done, in a setting, together with the work.
// You can start this program on several machines. It skips the jobs whose lock another process holds. Run it again
// after any error, including `InDoubt`, and to pick up skipped jobs.
//
// Each job leaves a setting behind, and their number is limited: docs/reference/limits.md#locks-and-settings. For an
// endless stream of jobs, use deferred calls.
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

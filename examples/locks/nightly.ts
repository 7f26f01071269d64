// Runs a job once a day without a database, which a schedule would need. The transaction that does the work also writes
// the date to a setting.
//
// Start it with cron on every machine, and again a few minutes later, on the same day in UTC. One run does the job, and
// the others find that it is done. The second start covers a process that hangs inside its transaction, because the
// other runs may give up while they wait for its locks.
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

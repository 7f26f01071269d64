import { setTimeout as sleep } from 'node:timers/promises'
import { LeaseUnavailable, startService } from 'verdict'
import type { Inventory } from './inventory.ts'

const verdict = await startService<{ inventory: Inventory }>({ name: 'worker', signals: [] })
const shutdown = new AbortController()
process.once('SIGTERM', () => shutdown.abort())

for (let shard = 1; !shutdown.signal.aborted; shard = (shard % 8) + 1) {
  try {
    await using lease = await verdict.lock(`shards/${shard}`, { waitMs: 100 })
    console.log(`working on ${lease.name}`)
    while (!shutdown.signal.aborted)
      await lease.transaction((tx) => tx.on('inventory').add({ sku: lease.name, quantity: 1 }))
  } catch (error) {
    if (error instanceof LeaseUnavailable) continue
    console.error(error) // For example, inventory is down, or the lock was lost.
    await sleep(1000)
  }
}

import { type Lease, LeaseUnavailable, startService } from 'verdict'
import type { Inventory } from './inventory.ts'

const verdict = await startService({ name: 'worker', signals: [] })
/** Locks the first free shard. */
async function lockFreeShard(): Promise<Lease> {
  for (let shard = 1; ; shard = (shard % 8) + 1) {
    try {
      return await verdict.lock(`shards/${shard}`, { waitMs: 100 })
    } catch (error) {
      if (!(error instanceof LeaseUnavailable)) throw error
    }
  }
}
await using lease = await lockFreeShard()
const shutdown = new AbortController()
process.once('SIGTERM', () => shutdown.abort())
console.log(`working on ${lease.name}`)
while (!shutdown.signal.aborted)
  await lease.transaction((tx) => tx.on<Inventory>('inventory').add({ sku: lease.name, quantity: 1 }))

import { connect, type Lease, LeaseUnavailable } from 'verdict'
import type { Inventory } from './inventory.ts'

const verdict = await connect({ owner: 'worker' })
/** Locks the first free shard. */
async function freeShard(): Promise<Lease> {
  for (let shard = 1; ; shard = (shard % 8) + 1) {
    try {
      return await verdict.lock(`shards/${shard}`, { waitMs: 100 })
    } catch (error) {
      if (!(error instanceof LeaseUnavailable)) throw error
    }
  }
}
await using mine = await freeShard()
const ending = new AbortController()
process.once('SIGTERM', () => ending.abort())
console.log(`working on ${mine.name}`)
while (!ending.signal.aborted)
  await mine.transaction((tx) => tx.on<Inventory>('inventory').add({ sku: mine.name, quantity: 1 }))

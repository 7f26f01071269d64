import { setTimeout as sleep } from 'node:timers/promises'
import { type Lease, startService } from 'verdict'
import type { Inventory } from './inventory.ts'

const verdict = await startService({ name: 'restock', signals: [] })
const election = verdict.election('restock')
const shutdown = new AbortController()
process.once('SIGTERM', () => shutdown.abort())
const options = { value: `process ${process.pid}`, signal: shutdown.signal, releaseWhen: 'disconnected' } as const
async function restock(lease: Lease) {
  console.log('leading')
  while (!lease.signal.aborted)
    await lease.transaction((tx) => tx.on<Inventory>('inventory').add({ sku: 'tea', quantity: 1 }))
}
while (!shutdown.signal.aborted)
  await election.lead(restock, options).catch(async (error) => {
    if (shutdown.signal.aborted) return
    console.error(error) // For example, inventory is down.
    await sleep(1000)
  })

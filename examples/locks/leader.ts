import { hostname } from 'node:os'
import { startService } from 'verdict'
import type { Inventory } from './inventory.ts'

const verdict = await startService<{ inventory: Inventory }>({ name: 'restock', signals: [] })
const shutdown = new AbortController()
process.once('SIGTERM', () => shutdown.abort())

const work = verdict.election('restock').lead(
  async (lease) => {
    console.log('leading')
    while (!lease.signal.aborted) {
      // This commits only if the process is still the leader at the moment of the commit.
      await lease.transaction((tx) => tx.on('inventory').add({ sku: 'tea', quantity: 1 }))
    }
  },
  { value: hostname(), signal: shutdown.signal, releaseWhen: 'disconnected' },
)
await work.catch((error) => shutdown.signal.aborted || Promise.reject(error))

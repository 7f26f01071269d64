import { startService } from 'verdict'

const verdict = await startService({ name: 'reports' })
{
  await using slot = await verdict.lock('reports/render', { permits: 4 }) // At most four across all machines.
  console.log(`rendering with ${slot.name}`)
}
await verdict.close()

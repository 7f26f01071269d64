import { connect } from 'verdict'

const verdict = await connect({ owner: 'reports' })
{
  await using slot = await verdict.lock('reports/render', { permits: 4 }) // four at a time, on all machines together
  console.log(`rendering with ${slot.name}`)
}
await verdict.close()

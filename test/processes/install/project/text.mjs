// Prints the message of a refusal, after the coordinator has stored it.
import { refuse, startService } from 'verdict'
import { memoryResource, startInProcess } from 'verdict/testing'

const [message] = process.argv.slice(2)
const operations = {
  accept: () => undefined,
  reject: () => {
    throw refuse('bad-line', message)
  },
}
await using verdict = await startInProcess()
const { world } = verdict
const options = { world, callers: ['importer'], operations }
await using _orders = await startService({ name: 'orders', database: memoryResource({}), ...options })
await using _stock = await startService({ name: 'stock', database: memoryResource({}), ...options })
await using client = await startService({ name: 'importer', world })
await client
  .submit([client.call('orders').accept(), client.call('stock').reject()])
  .catch((error) => console.log(error.reason?.message ?? error))

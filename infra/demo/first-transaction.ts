import { startService } from 'verdict'
import { memoryResource, type SimulatedSession, startInProcess } from 'verdict/testing'

const deposit = (cents: number, { table }: SimulatedSession) => table.add('balance', cents, { min: 0 })
await using verdict = await startInProcess() // in production: `verdict server`, and your own databases
const { world } = verdict
const bank = { world, callers: ['teller'], operations: { deposit } }
await using alice = await startService({ name: 'alice', database: memoryResource({ balance: 100 }), ...bank })
await using bob = await startService({ name: 'bob', database: memoryResource({ balance: 0 }), ...bank })
await using client = await startService({ name: 'teller', world })
const { value } = await client.transaction(async (tx) => [
  await tx.on<typeof alice>('alice').deposit(-70),
  await tx.on<typeof bob>('bob').deposit(70),
])
console.log(value) // [ 30, 70 ]: both take effect, or neither

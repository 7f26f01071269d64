// Runs the crash kit on an operation that calls another service by HTTP, and prints the result. `joinHttp` changes the
// process for good.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { joinHttp } from '@verdict/http'
import { defineParticipant } from '@verdict/participant'
import { crashTest, memoryDatabase, memoryResource, type SimulatedSession } from '@verdict/testing'
import { crashAtEveryPoint } from '../../crash-points/crash-kits.ts'

let networkRequests = 0
const server = createServer((_, response) => response.end(String(++networkRequests)))
await once(server.listen(0, '127.0.0.1').unref(), 'listening')
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
joinHttp({ ledger: url })

const bodies = new Set<string>()
async function sell(_: null, { table }: SimulatedSession): Promise<void> {
  const response = await fetch(`${url}/entries?urgent`, { method: 'POST', body: '30' })
  bodies.add(await response.text())
  await table.add('sold', 1)
}

let database = memoryDatabase()
const kit = process.argv[2] === 'crashTest' ? crashTest : crashAtEveryPoint
const example: Parameters<typeof kit>[0] = {
  define: () => defineParticipant({ name: 'stock', resource: memoryResource(database), operations: { sell } }),
  call: { operation: 'sell', input: null },
  reset: () => {
    database = memoryDatabase({ sold: 0 })
  },
  state: () => database.values(),
  standIns: { ledger: { 'POST /entries': () => ({ id: 'é' }) } },
}
const report = await kit(example)
const missing = (await kit({ ...example, standIns: {} })).faults.map(({ sentence }) => sentence)
const points = report.lines.map(({ point }) => point).filter((point) => point.includes('ledger'))
process.stdout.write(JSON.stringify({ faults: report.faults, missing, points, bodies: [...bodies], networkRequests }))

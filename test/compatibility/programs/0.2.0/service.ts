// A service as a process of its own. All that it needs to know stands in its environment.

import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { connect } from 'verdict'
import { definePayments, type Payments } from './shop.ts'

await definePayments().serve({ until: 'SIGTERM' })
const client = await connect<{ payments: Payments }>({ owner: 'shop' })

async function pay(): Promise<string> {
  const { value } = await client.transaction((tx) => tx.on('payments').add({ account: 'anna', cents: 1 }))
  return String(value)
}

const server = createServer((request, response) => {
  console.log('asked')
  request.resume().once('end', () => void pay().then((sum) => response.end(sum)))
})
server.listen(0, '127.0.0.1', () => console.log(`listening on ${(server.address() as AddressInfo).port}`))

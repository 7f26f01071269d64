/** A program that prints the median times of a flush and of a TCP round trip, as JSON. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { flushProbeUs } from '../common/machine.ts'
import { median } from '../common/median.ts'

const samples = 200

const server = createServer({ noDelay: true }, (accepted) => accepted.pipe(accepted))
await once(server.listen(0, '127.0.0.1'), 'listening')
const socket = connect({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, noDelay: true })
const times: number[] = []
while (times.length < samples) {
  const startedMs = performance.now()
  socket.write('.')
  await once(socket, 'data')
  times.push(performance.now() - startedMs)
}
socket.end()
server.close()
console.log(JSON.stringify({ flushMs: flushProbeUs() / 1_000, roundTripMs: median(times) }))

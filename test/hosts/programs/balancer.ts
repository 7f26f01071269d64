// A TCP load balancer without health checks, which gives each connection the next server: `balancer.ts HOST...`.
import { connect, createServer, type Socket } from 'node:net'

const servers = process.argv.slice(2)
const port = 4222
let turn = 0

function forward(from: Socket, to: Socket): void {
  from.on('error', () => {}) // `close` follows
  from.on('close', () => to.destroySoon())
  from.pipe(to)
}

createServer({ noDelay: true }, (client) => {
  const server = connect({ host: servers[turn % servers.length], port, noDelay: true })
  turn += 1
  forward(client, server)
  forward(server, client)
}).listen(port, () => console.log('listening'))

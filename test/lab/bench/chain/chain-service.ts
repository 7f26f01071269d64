/** One service of the chain benchmark as a process. It offers the same work as operations and as HTTP routes. */
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import { buffer } from 'node:stream/consumers'
import type { OperationContract } from '@verdict/protocol'
import pg from 'pg'
import { startService } from 'verdict'

/**
 * The operations of each service. `write` changes one row, and `forward` then also calls `forward` in the next service.
 */
export interface Link {
  readonly name: string
  readonly operations: Record<'write' | 'forward', OperationContract<number, void>>
}

const { NAME = '', DATABASE_URL, NATS_URL = '', NEXT, NEXT_URL } = process.env
const pool = new pg.Pool({ connectionString: DATABASE_URL })

async function write(account: number): Promise<void> {
  await pool.query('update account set cents = cents + 1 where id = $1', [account])
}

/**
 * Serves `POST /ACCOUNT/COPIES`: writes, sends that many copies of the body to the next service at once, and responds
 * with a body of the same size.
 */
async function route(request: IncomingMessage): Promise<Uint8Array> {
  const [, account = 0, copies = 0] = String(request.url).split('/').map(Number)
  const body = await buffer(request)
  await write(account)
  const send = async (): Promise<Uint8Array> => {
    const response = await fetch(`${NEXT_URL}/${account}/${copies === 1 ? 1 : 0}`, { method: 'POST', body })
    if (!response.ok) throw new Error(`${NEXT} responded with status ${response.status}.`)
    return new Uint8Array(await response.arrayBuffer())
  }
  const [reply = body] = NEXT === undefined ? [] : await Promise.all(Array.from({ length: copies }, send))
  return reply
}

const server = createServer((request, response) => {
  route(request).then(
    (body) => response.end(body),
    (error: unknown) => response.writeHead(500).end(String(error)),
  )
})

await startService({
  name: NAME,
  servers: NATS_URL,
  database: pool,
  http: server,
  routes: ['POST /:account/:copies'],
  calls: NEXT === undefined ? {} : { [NEXT]: NEXT_URL },
  callers: ['bench', 'a', 'b'],
  operations: {
    write,
    async forward(account: number, { on }) {
      await write(account)
      if (NEXT !== undefined) await on<Link>(NEXT).forward(account)
    },
  },
})
await once(server.listen(0, '127.0.0.1'), 'listening')

console.log(JSON.stringify({ msg: 'serving', address: server.address() }))

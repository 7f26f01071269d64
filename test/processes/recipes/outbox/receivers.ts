// The other systems to which deferred calls send requests and events.
import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import express from 'express'
import type { Row } from '../../../../infra/servers/fixture.ts'
import { natsProgram } from '../../../../infra/servers/nats.ts'
import { freePorts } from '../../../../infra/servers/port.ts'
import { Process } from '../../../../infra/servers/process.ts'

/** A webhook or a payment provider. It redirects to a page that answers every GET. */
export class HttpReceiver {
  readonly requests: { readonly key: unknown; readonly body: Row; readonly status: number }[] = []
  /** The statuses of the next responses. */
  readonly next: (number | (() => Promise<number>))[] = []
  url = ''

  async start(end: AsyncDisposableStack, statusOf: (body: Row) => number = () => 200): Promise<string> {
    const app = express().use(express.json())
    app.get('/moved', (_, response) => response.end())
    app.post('/', async ({ headers, body }, response) => {
      const next = this.next.shift() ?? statusOf(body)
      const status = typeof next === 'number' ? next : await next()
      this.requests.push({ key: headers['idempotency-key'], body, status })
      response.writeHead(status, { location: '/moved', connection: 'close' }).end()
    })
    const server = end.use(createServer(app).listen(0, '127.0.0.1'))
    await once(server, 'listening')
    this.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    return this.url
  }

  /** The bodies of the successful requests, one for each idempotency key. */
  get accepted(): Row[] {
    const successes = this.requests.filter(({ status }) => status === 200)
    return [...new Map(successes.map(({ key, body }) => [key, body])).values()]
  }
}

export interface Stream {
  readonly url: string
  readonly server: Process
  read(): Promise<Row[]>
}

/** Starts NATS with a JetStream stream for `orders.>`, which survives a restart. */
export async function startStream(end: AsyncDisposableStack): Promise<Stream> {
  const folder = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-stream-'))).path
  const port = await freePorts()
  const url = `127.0.0.1:${port}`
  const command = [natsProgram(), '-js', '-sd', folder, '-a', '127.0.0.1', '-p', `${port}`]
  const server = end.use(new Process({ command, ready: /Server is ready/ }))
  await server.start()
  const read = async (): Promise<Row[]> => {
    await using stack = new AsyncDisposableStack()
    const nats = stack.adopt(await connect({ servers: url }), (one) => one.close())
    const { streams } = await jetstreamManager(nats as never) // its types are those of an older client
    const { state } = await streams.add({ name: 'orders', subjects: ['orders.>'] })
    const reads = Array.from({ length: state.messages }, (_, index) => streams.getMessage('orders', { seq: index + 1 }))
    return (await Promise.all(reads)).map((message) => message?.json<Row>() ?? {})
  }
  await read() // This creates the stream.
  return { url, server, read }
}

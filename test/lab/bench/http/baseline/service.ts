/** A service of the baseline. As with Verdict, the request of `fetch` travels over NATS to an Express route. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { Duplex } from 'node:stream'
import express from 'express'
import { commitBranch, prepareBranch, runBranch } from './branches.ts'
import { afterCount, type Message, onMessage, reportServing, send } from './bus.ts'

/** What `fetch` gives to a dispatcher. */
interface Handler {
  onConnect(abort: () => void): void
  onHeaders(status: number, headers: Buffer[], resume: () => void, statusText: string): void
  onData(chunk: Buffer): void
  onComplete(trailers: []): void
}

const { BANK, ORDERS_URL = '', STOCK_URL = '' } = process.env
const role = BANK === 'bank-a' ? 'orders' : 'stock'
const transaction = new AsyncLocalStorage<string>()
const currentId = (): string => transaction.getStore() ?? ''
const randomLetter = (): string => String.fromCharCode(97 + Math.random() * 26)
const app = express()

const reportApplied = role === 'orders' ? await serveOrders() : serveStock()
onMessage(role, 'seal', ({ id }) => prepareBranch(role, id).then(() => send('n1', 'vote', { id })))
onMessage(role, 'outcome', ({ id }) => commitBranch(id).then(() => reportApplied({ id })))
await reportServing()

function serveStock(): (applied: Message) => void {
  app.post('/items/:sku/reservations', async (request, response) => {
    const take = 'update items set free = free - 1 where sku = $1 and free > 0'
    const { rowCount } = await runBranch(currentId(), take, [request.params.sku])
    response.sendStatus(rowCount === 1 ? 201 : 409)
  })
  const server = createServer(app)
  onMessage('stock', 'call', ({ id, text }) =>
    transaction.run(id, () => {
      let response = ''
      const socket: Duplex = new Duplex({
        read() {},
        write(chunk: Buffer, _, done) {
          response += chunk.toString('latin1')
          done()
        },
        final(done) {
          send('orders', 'result', { id, text: response })
          done()
          socket.destroy()
        },
      })
      server.emit('connection', socket)
      socket.push(text, 'latin1')
    }),
  )
  return (applied) => send('orders', 'applied', applied)
}

async function serveOrders(): Promise<(applied: Message) => void> {
  const init = { method: 'POST', dispatcher: natsDispatcher() } as RequestInit
  const waiting = new Map<string, () => void>()
  // An order is finished when it is decided, and both services have applied it.
  const collect = afterCount(3, ({ id }) => waiting.get(id)?.())
  onMessage('orders', 'decided', collect)
  onMessage('orders', 'applied', collect)
  app.post('/orders/:sku', async ({ params: { sku } }, response) => {
    const id = `main_aaaaaaaaaaaaa_aaaaaab_orders_o${Array.from({ length: 20 }, randomLetter).join('')}`
    await transaction.run(id, async () => {
      await runBranch(id, 'insert into orders (sku) values ($1)', [sku])
      const { status } = await fetch(`${STOCK_URL}/items/${sku}/reservations`, init)
      if (status !== 201) throw new Error(`stock responded with status ${status}.`)
    })
    send('n1', 'commit', { id })
    send('orders', 'seal', { id })
    send('stock', 'seal', { id })
    await new Promise<void>((resolve) => waiting.set(id, resolve))
    waiting.delete(id)
    response.sendStatus(201)
  })
  await once(app.listen(Number(new URL(ORDERS_URL).port), '127.0.0.1'), 'listening')
  return collect
}

function natsDispatcher(): object {
  const handlers = new Map<string, Handler>()
  onMessage('orders', 'result', ({ id, text = '' }) => {
    const [head = '', body = ''] = text.split('\r\n\r\n')
    const [statusLine = '', ...lines] = head.split('\r\n')
    const headers = lines.flatMap((line) => line.split(': ', 2)).map((part) => Buffer.from(part))
    const handler = handlers.get(id)
    handlers.delete(id)
    handler?.onHeaders(Number(statusLine.split(' ')[1]), headers, () => {}, '')
    handler?.onData(Buffer.from(body))
    handler?.onComplete([])
  })
  return {
    dispatch(request: { method: string; path: string; headers: Record<string, string> }, handler: Handler): boolean {
      const id = currentId()
      handlers.set(id, handler)
      handler.onConnect(() => {})
      const headers = Object.entries({ ...request.headers, host: 'stock', connection: 'close' })
      const lines = [`${request.method} ${request.path} HTTP/1.1`, ...headers.map((pair) => pair.join(': '))]
      send('stock', 'call', { id, text: `${lines.join('\r\n')}\r\n\r\n` })
      return true
    },
  }
}

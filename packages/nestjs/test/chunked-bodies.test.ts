// A proxy that streams its requests sends even an empty body in chunks.
import 'reflect-metadata'
import { connect } from 'node:net'
import { type CallHandler, Controller, Post, UseInterceptors } from '@nestjs/common'
import { finalize, type Observable } from 'rxjs'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { UseTransaction } from '../src/index.ts'
import { idempotency, Shop } from './shop.ts'

let shop: Shop
const [hasArrived, hasEnded] = [vi.fn(), vi.fn()]

function intercept(_: unknown, next: CallHandler): Observable<unknown> {
  hasArrived()
  return next.handle().pipe(finalize(hasEnded))
}

@Controller()
class Payments {
  @Post()
  @UseTransaction({ idempotency })
  @UseInterceptors({ intercept })
  pay(): Promise<number> {
    return shop.pay()
  }
}

beforeEach(() => {
  shop = new Shop()
  vi.clearAllMocks()
})
afterEach(() => shop.stop())

const chunked = 'transfer-encoding: chunked'
const head = (framing: string): string => `POST / HTTP/1.1\r\nhost: shop\r\nidempotency-key: k\r\n${framing}\r\n\r\n`
const chunk = (size: number): string => `${size.toString(16)}\r\n${'x'.repeat(size)}\r\n`

async function open(platform: 'Express' | 'Fastify' = 'Express', middleware?: object) {
  await shop.start({ controllers: [Payments] }, platform, middleware)
  const socket = connect(Number(new URL(await shop.app.getUrl()).port), '127.0.0.1')
  onTestFinished(() => void socket.destroy())
  let received = ''
  socket.on('data', (bytes) => (received += bytes))
  return {
    socket,
    statuses: () => Array.from(received.matchAll(/HTTP\/1.1 (\d+)/g), ([, status]) => Number(status)),
    sendHead: async (): Promise<void> => {
      socket.write(head(chunked))
      await vi.waitFor(() => expect(hasArrived).toHaveBeenCalled())
    },
  }
}

test('an empty chunked body is no body, so its repeat may have a length of 0', async () => {
  const { socket, statuses } = await open()
  socket.write(head(chunked) + chunk(0) + head('content-length: 0'))
  await expect.poll(statuses).toHaveLength(2)
  expect([statuses(), shop.paid()]).toEqual([[201, 201], 10])
})

test.each([
  ['ends without a byte', chunk(0), 201, 10],
  ['has bytes', chunk(3) + chunk(0), 415, 0],
])('the handler waits until it is known that the body %s', async (_, rest, status, cents) => {
  const { socket, statuses, sendHead } = await open()
  await sendHead()
  socket.write(rest)
  await expect.poll(statuses).toHaveLength(1)
  expect([statuses(), shop.paid()]).toEqual([[status], cents])
})

test('a refused body of 2 MB does not block the next request of its connection', async () => {
  const { socket, statuses, sendHead } = await open()
  await sendHead()
  socket.write(chunk(2_000_000) + chunk(0) + head('content-length: 0'))
  await expect.poll(statuses).toEqual([415, 201])
})

test('a request ends without a payment if its client leaves before the end of the body', async () => {
  const { socket, sendHead } = await open()
  await sendHead()
  socket.destroy()
  await vi.waitFor(() => expect(hasEnded).toHaveBeenCalled())
  expect(shop.paid()).toBe(0)
})

test.each([
  ['bytes', chunk(3), 415],
  ['no bytes', '', 201],
])('a body with %s that a middleware has consumed is checked without waiting', async (_, bytes, status) => {
  const consume = (request: NodeJS.ReadableStream, __: unknown, next: () => void) =>
    request.once('close', next).resume()
  const { socket, statuses } = await open('Express', consume)
  socket.write(head(chunked) + bytes + chunk(0))
  await expect.poll(statuses).toEqual([status])
})

test('Fastify refuses an empty chunked body by itself', async () => {
  const { socket, statuses } = await open('Fastify')
  socket.write(head(chunked) + chunk(0))
  await expect.poll(statuses).toEqual([415])
  expect(hasArrived).not.toHaveBeenCalled()
})

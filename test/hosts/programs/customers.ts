// Sends orders until its input ends, and prints a line of JSON for each. Its argument is a `Demand` as JSON.
import { once } from 'node:events'
import { type IncomingMessage, request } from 'node:http'
import { json } from 'node:stream/consumers'
import type { Demand, Order } from '../order.ts'

/** Longer than a transaction and the wait for its outcome can take. */
const answerLimitMs = 40_000

const { firstId, shops, kinds, pace }: Demand = JSON.parse(process.argv[2] ?? '')
const streams = shops.flatMap((shop) => kinds.map((kind) => `http://${shop}:3000/orders/${kind}`))
let nextId = firstId

type Answer = Pick<Order, 'outcome' | 'code' | 'message'>

async function post(url: string): Promise<Answer> {
  try {
    const sent = request(url, { method: 'POST', signal: AbortSignal.timeout(answerLimitMs) }).end()
    sent.on('error', () => {}) // after the response has begun, its body reports the error
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    if (response.statusCode !== 201) return (await json(response)) as Answer
    response.resume()
    return { outcome: 'committed' }
  } catch (error) {
    return { outcome: 'no answer', message: String(error) }
  }
}

async function placeOrder(): Promise<void> {
  const id = nextId
  nextId += 1
  const stream = streams[id % streams.length] ?? ''
  const sentMs = Date.now()
  const answer = await post(`${stream}/${id}`)
  const order: Order = { id, stream, sentMs, endedMs: Date.now(), ...answer }
  console.log(JSON.stringify(order))
}

async function placeOneAfterAnother(): Promise<void> {
  while (!process.stdin.readableEnded) await placeOrder()
}

process.stdin.resume()
if ('perSecond' in pace) {
  const timer = setInterval(() => void placeOrder(), 1_000 / pace.perSecond)
  process.stdin.on('end', () => clearInterval(timer))
} else {
  await Promise.all(Array.from({ length: pace.atOnce }, placeOneAfterAnother))
}

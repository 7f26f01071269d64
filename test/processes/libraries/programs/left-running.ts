import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import pg from 'pg'
import { outside, startService, type Transaction } from 'verdict'
import { startInProcess } from 'verdict/testing'

// Leaves code running in a route and in a callback, and prints where its rejection arrives. Run by
// left-running.slow.test.ts, because a test runner has its own listener for unhandled rejections.

const [connectionString, mode] = process.argv.slice(2)
const pool = new pg.Pool({ connectionString })
await startInProcess()
let route = async (): Promise<void> => undefined
const server = createServer((_, response) => {
  void route().then(
    () => response.end(),
    () => response.writeHead(500).end(),
  )
})
const routes = ['POST /']
const stock = await startService({ name: 'stock', database: pool, http: server, routes, callers: ['orders'] })
await once(server.listen(0, '127.0.0.1'), 'listening')
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
const orders = await startService({ name: 'orders', calls: { stock: url } })

let arrival = Promise.withResolvers<string>()
/** A scenario can stop several promises, whose warnings must not count for a later one that sets this text. */
let awaitedText = ''
if (mode === 'handler') process.on('unhandledRejection', () => arrival.resolve('handler'))
process.on('warning', (warning) => {
  const { code, detail = '' } = Object(warning)
  if (code === 'VERDICT_LEFTOVER_STOPPED' && detail.includes(awaitedText)) arrival.resolve('warning')
})

const read = async () => await pool.query('select 1')
const post = async () => await fetch(url, { method: 'POST' })
const fail = (message: string, cause?: unknown) => Promise.reject(new Error(message, { cause }))
const later = () => nextTurn().then(() => nextTurn())

async function report(name: string, run: (ended: Promise<void>) => Promise<unknown>): Promise<void> {
  arrival = Promise.withResolvers()
  const ended = Promise.withResolvers<void>()
  const [{ status }] = await Promise.allSettled([run(ended.promise)])
  ended.resolve()
  console.log(`${name}: ${status === 'fulfilled' ? 'commit' : 'abort'}, ${await arrival.promise}`)
}

/** It is still running when its transaction aborts. */
const slowRead = async () => await pool.query('select pg_sleep(60)')

const leftovers: Record<string, (ended: Promise<void>) => Promise<unknown>> = {
  'a read': slowRead,
  'a replaced error': () => slowRead().catch(() => fail('no data')),
  'a wrapped error': () => slowRead().catch((error) => later().then(() => fail('no data', error))),
  'a quoted error': () => slowRead().catch((error) => later().then(() => fail(`no data: ${error}`))),
  'a read after the abort': (ended) => slowRead().catch(() => ended.then(later).then(read)),
  'a request after the abort': (ended) => slowRead().catch(() => ended.then(later).then(post)),
  'an own error': (ended) => slowRead().catch(() => ended.then(later).then(() => fail('own'))),
}
const emit = Reflect.get(process, 'emit')
for (const [name, leftover] of Object.entries(leftovers))
  for (const place of ['route', 'callback'])
    await report(`${place}, ${name}`, (ended) => {
      process.emit = emit // as signal-exit does when it is unloaded
      route = async () => {
        await read()
        void leftover(ended)
        throw new Error('declined')
      }
      return place === 'route' ? orders.transaction(post) : stock.transaction(route)
    })

await report('a request under way', (ended) => {
  const arrived = Promise.withResolvers<void>()
  route = () => Promise.resolve(arrived.resolve()).then(() => ended)
  return orders.transaction(() => {
    void post()
    return arrived.promise
  })
})

const call = async (tx: Transaction) => await tx.on('stock')['missing']?.({})
await report('a call under way', () => orders.transaction((tx) => void call(tx)))
await report('a call after the end', (ended) => orders.transaction((tx) => void ended.then(() => call(tx))))

await report('a call after a failed call', () =>
  orders.transaction((tx) =>
    call(tx).catch(() => {
      void call(tx)
      return arrival.promise
    }),
  ),
)

route = async () => {
  await pool.query('select missing').catch(() => void read())
  await arrival.promise
}
await report('route, a read after a failed statement', () => orders.transaction(post))
await report('callback, a read after a failed statement', () => stock.transaction(route))

await report('a cached read of a failed route', (ended) => {
  route = async () => {
    const cached = ended.then(read)
    void outside(async () => await cached)
    throw new Error('declined')
  }
  return orders.transaction(post)
})

awaitedText = 'division by zero'
await report('a held query that fails', () => {
  const responded = Promise.withResolvers<void>()
  route = async () => {
    await pool.query("insert into note (text) values ('held')")
    void responded.promise.then(() => pool.query('select 1 / 0'))
  }
  return orders.transaction(() => post().then(() => responded.resolve()))
})

awaitedText = ''
route = () => read().then(() => void pool.query('select missing').catch(() => undefined))
await report('an ignored abort', async () => void stock.transaction(route))
process.exit(0)

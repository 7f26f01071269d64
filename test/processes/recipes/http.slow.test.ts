import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { advice, block } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'
import { checkSale, countRows, program, shopDatabases, stockOneItem } from './mug-shop.ts'

advice('docs/guides/http.md', 'Let the route that writes [lock the row]')
advice('docs/guides/http.md', 'If a write must stay, make it in [`outside`]')
advice('docs/guides/http.md', 'or wrap the resolver in `verdict.join`')
advice('docs/guides/http.md', 'refund only if it is `aborted`')
advice('docs/guides/http.md', "Give the caller's transaction [an idempotency key]")
advice('docs/guides/http.md', 'in `outside`, or list the login server in `allow`')

const stock = program(`
  import { afterCommit, inTransaction, outside } from 'verdict'
  const events = []
  const publish = (event) => events.push(event)
  app.post('/events', ({ body }, response) => response.json(events.filter((sku) => sku === body.sku)))

  const seen = new Set()
  function idempotencyCache({ body: { key } }, response, next) {
    ${advice('docs/guides/http.md', 'if (inTransaction()) return next()')}
    if (key && seen.has(key)) return response.sendStatus(201)
    seen.add(key)
    next()
  }
  app.post('/reservations', idempotencyCache, async ({ body: { sku, hidesFailure } }, response) => {
    await outside(() => pool.query('insert into attempts values ($1)', [sku]))
    const { rows: [{ free }] } = await pool.query('select free from items where sku = $1 for update', [sku])
    if (free === 0) return response.sendStatus(409)
    await pool.query('update items set free = $2 where sku = $1', [sku, free - 1])
    const event = sku
    ${advice('docs/guides/http.md', 'afterCommit(() => publish(event))')}
    if (hidesFailure) await verdict.join(() => Promise.reject(new Error('The resolver failed.'))).catch(() => {})
    response.sendStatus(200)
  })
  ${block('docs/guides/http.md', '// stock, the service').replace('await start', 'const verdict = await start')}`)

const [importOfBind, queueJob] = block('docs/guides/http.md', 'queue.add').split('\n\n')
const projectWithAxios = join(import.meta.dirname, '../../../examples/call-chain/package.json')

const orders = program(`
  import http from 'node:http'
  import { createRequire } from 'node:module'
  import Queue from 'p-queue-8'
  import undici, { setGlobalDispatcher } from 'undici'
  import { ClientError, InDoubt, outside, TransactionAborted } from 'verdict'
  ${importOfBind}
  const axios = createRequire(${JSON.stringify(projectWithAxios)})('axios')
  ${block('docs/guides/http.md', 'joinAgent(new')}
  const queue = new Queue({ concurrency: 1 })
  const url = stockUrl + '/reservations'
  const headers = { 'content-type': 'application/json' }
  const reserve = (item) =>
    item.key ? fetch(url, { method: 'POST', headers, body: JSON.stringify(item) }) : client.post(url, item, { proxy: false })
  async function placeOrder(item) {
    await pool.query('insert into orders (sku) values ($1)', [item.sku])
    ${queueJob}
  }
  ${block('docs/guides/http.md', '// orders, the service')}

  app.post('/keyed', async ({ body }, response) => {
    await verdict.transaction(() => placeOrder(body), { idempotencyKey: body.key })
    response.sendStatus(201)
  })

  const [payments, doubts] = [new Set(), new Map()]
  const charge = (order) => (payments.add(order), order)
  const refund = (payment) => payments.delete(payment)
  const saveDoubt = (payment, doubt) => doubts.set(payment, JSON.stringify(doubt))
  app.post('/paid', async ({ body: order }, response) => {
    ${block('docs/guides/http.md', 'await refund(payment)')}
    response.sendStatus(201)
  })
  app.post('/payments', async ({ body }, response) => {
    for (const [payment, doubt] of doubts)
      if ((await verdict.outcome(JSON.parse(doubt))).outcome === 'aborted') refund(payment)
    response.json([...payments].filter(({ sku }) => sku === body.sku))
  })

  app.post('/login', async ({ body: { origin, method, path, form, isOutside } }, response) => {
    const logIn = () => new Promise((resolve, reject) =>
      http.request(process.env[origin] + path, { method }, (reply) => reply.resume().on('end', resolve)).on('error', reject).end(form))
    await verdict.transaction(() => (isOutside ? outside(logIn) : logIn()))
    response.sendStatus(200)
  })`)

let logins = 0

async function startLoginServer(end: AsyncDisposableStack): Promise<string> {
  const server = end.use(createServer((_, response) => response.end(`token ${++logins}`)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const running = testRecipes(
  {
    databases: shopDatabases({ stock: 'create table attempts (sku text)' }),
    services: { stock: { code: stock }, orders: { code: orders } },
    setUp: async (end) => ({ LOGIN_URL: await startLoginServer(end), VERDICT_ALLOW: await startLoginServer(end) }),
  },
  [
    {
      promise: 'an order is either stored or refunded, through a queue and a route that follows the checklist',
      writes: ['orders', 'stock'],
      prepare: stockOneItem,
      request: ({ system, round }) => system.post('orders', '/paid', { sku: `${round}` }),
      async check(result) {
        const { system, round, replies } = result
        const sold = await checkSale(result)
        const item = { sku: `${round}` }
        expect((await system.post('orders', '/payments', item)).body).toHaveLength(sold)
        expect(await countRows(result, 'stock', 'attempts')).toBe(replies.length)
        await expect.poll(async () => (await system.post('stock', '/events', item)).body).toHaveLength(sold)
      },
    },
    {
      promise: 'with a key in place of an idempotency cache, each customer gets one order and one item',
      writes: ['orders', 'stock'],
      isRepeated: true,
      prepare: ({ system, round }) => system.database('stock').query(`insert into items values ('${round}', 9)`),
      request: ({ system, round }, customer) =>
        system.post('orders', '/keyed', { sku: `${round}`, key: `${round}:${customer}` }),
      async check(result) {
        const { system, round, replies } = result
        const customers = new Set(replies.map(({ customer }) => customer)).size
        expect(await countRows(result, 'orders', 'orders')).toBe(customers)
        const items = await system.database('stock').query(`select free from items where sku = '${round}'`)
        expect(items).toEqual([{ free: 9 - customers }])
      },
    },
  ],
)

test('a failure in `join` aborts the transaction, although the route responds with 200', async () => {
  const system = running()
  expect(await system.post('orders', '/orders', { sku: 'mug', hidesFailure: true })).toMatchObject({ status: 500 })
  expect(await system.post('orders', '/orders', { sku: 'mug' })).toMatchObject({ status: 200 })
})

// These imitate the requests of @smithy/credential-provider-imds 4.6, of STS clients, and of google-auth-library 10.9.
test.each([
  { name: 'AWS on EC2', method: 'PUT', path: '/latest/api/token' },
  { name: 'AWS with STS', method: 'POST', path: '/', form: 'Action=AssumeRoleWithWebIdentity' },
  { name: 'Google', method: 'POST', path: '/token', form: 'grant_type=urn:ietf:params:oauth:grant-type:jwt-bearer' },
])('a login like that of $name aborts a transaction, except with `outside` or `allow`', async (login) => {
  const logIn = async (how: object) => (await running().post('orders', '/login', { ...login, ...how })).status
  logins = 0
  expect(await logIn({ origin: 'LOGIN_URL' })).toBe(500)
  expect(await logIn({ origin: 'LOGIN_URL', isOutside: true })).toBe(200)
  expect(await logIn({ origin: 'VERDICT_ALLOW' })).toBe(200)
  expect(logins).toBe(2)
})

test('a payment is refunded while the called service is down', async () => {
  const system = running()
  await system.service('stock').stop()
  expect(await system.post('orders', '/paid', { sku: 'pen' })).toMatchObject({ status: 503 })
  expect((await system.post('orders', '/payments', { sku: 'pen' })).body).toEqual([])
})

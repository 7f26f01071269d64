import { expect, test, vi } from 'vitest'
import { block } from './harness/manual.ts'
import { expectRowsAsReported, type Round, testRecipes } from './harness/recipes.ts'
import { System } from './harness/system.ts'
import { program } from './mug-shop.ts'

// The wallet writes before it checks anything.
const wallet = program(`
  app.post('/debits/:sku', async ({ params: { sku }, headers }, response) => {
    await pool.query('insert into debits values ($1)', [sku])
    if (headers.token !== 'fresh' || sku === 'forbidden') return response.sendStatus(401)
    const { rows: [{ cents }] } = await pool.query('update accounts set cents = cents - 1 where sku = $1 returning cents', [sku])
    response.sendStatus(cents < 0 ? 402 : 200)
  })
  await startService({ name: 'wallet', database: pool, http: app, routes: ['POST /debits/:sku'], callers: ['shop'] })`)

const shop = program(`
  import { allowRefusal, outside } from 'verdict'
  const walletUrl = process.env.WALLET_URL
  const verdict = await startService({ name: 'shop', database: pool, calls: { wallet: walletUrl } })
  const logIn = async () => 'fresh'
  app.post('/payments', async ({ body: { sku } }, reply) => {
    let token = 'expired'
    ${block('docs/guides/http.md', 'async function debit')}
    ${block('docs/guides/http.md', 'allowRefusal(402')}
    reply.sendStatus(201)
  })`)

const pay = ({ system, round }: Round) => system.post('shop', '/payments', { sku: `${round}` })

const options = {
  databases: {
    shop: { schema: 'create table payments (sku text, state text)' },
    wallet: { schema: 'create table accounts (sku text primary key, cents int); create table debits (sku text)' },
  },
  services: { wallet: { code: wallet }, shop: { code: shop } },
}

const running = testRecipes(options, [
  {
    promise: 'after an expired token, each payment is recorded, and only a paid one is debited',
    writes: ['shop', 'wallet'],
    prepare: ({ system, round }) => system.database('wallet').query(`insert into accounts values ('${round}', 1)`),
    request: pay,
    async check(result) {
      const { system, round } = result
      const rowsOf = (database: string, table: string) =>
        system.database(database).query(`select * from ${table} where sku = '${round}'`)
      const payments = await rowsOf('shop', 'payments')
      expectRowsAsReported(result, payments.length)
      const paid = Math.min(1, payments.length)
      expect(payments.filter(({ state }) => state === 'paid')).toHaveLength(paid)
      expect(await rowsOf('wallet', 'debits')).toHaveLength(paid)
      expect(await rowsOf('wallet', 'accounts')).toMatchObject([{ cents: 1 - paid }])
    },
  },
])

test('a declined payment is recorded, and a second 401 aborts', async () => {
  const system = running()
  await system.database('wallet').query("insert into accounts values ('empty', 0)")
  expect(await system.post('shop', '/payments', { sku: 'empty' })).toMatchObject({ status: 201 })
  expect((await system.post('shop', '/payments', { sku: 'forbidden' })).status).toBeGreaterThanOrEqual(400)
  const named = "where sku in ('empty', 'forbidden')"
  expect(await system.database('shop').query(`select state from payments ${named}`)).toEqual([{ state: 'declined' }])
  expect(await system.database('wallet').query(`select sku from debits ${named}`)).toEqual([])
})

test('payments and debits agree on three servers whose leader is killed', async () => {
  await using end = new AsyncDisposableStack()
  const system = await System.start({ ...options, servers: ['a', 'b', 'c'] }, end)
  await system.database('wallet').query('insert into accounts select n::text, 1 from generate_series(1, 30) as n')
  const payTwice = async (round: number) => await Promise.all([pay({ system, round }), pay({ system, round })])
  const replies = []
  for (let round = 1; round <= 30; round += 1) {
    const leader = round === 10 ? await system.cluster.leader() : undefined
    const paying = payTwice(round)
    await leader?.member.kill()
    replies.push(...(await paying))
  }
  expect(replies.filter(({ status }) => status === 201).length).toBeGreaterThan(40)
  const skusOf = (database: string, rows: string) =>
    system.database(database).query(`select sku from ${rows} order by sku`)
  await vi.waitFor(async () => {
    const paid = await skusOf('shop', "payments where state = 'paid'")
    expect(await skusOf('wallet', 'debits')).toEqual(paid)
    expect(await skusOf('wallet', 'accounts where cents <> 1')).toEqual(paid)
  })
})

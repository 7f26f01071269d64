import { expect, test } from 'vitest'
import { advice, block, file } from './harness/manual.ts'
import { type Recipe, runRecipe, testRecipes } from './harness/recipes.ts'
import { program } from './mug-shop.ts'

const [start, transaction] = block('docs/guides/several-databases.md', 'BILLING_TOKEN').split('\n\n')

/** The harness gives each process one token, so this process only passes its token on. */
const billing = program(`
  import { writeFileSync } from 'node:fs'
  writeFileSync('billing-token', process.env.VERDICT_NATS_URL)`)

const shop = program(`
  import { readFileSync } from 'node:fs'
  process.env.BILLING_TOKEN = readFileSync('billing-token', 'utf8')
  process.env.MARIADB_URL = process.env.BILLING_DATABASE_URL
  const { billing, shop } = await import('./databases.ts')
  ${start}
  app.post('/orders', async ({ body: { id, cents } }, response) => {
    await Promise.all([shop.query('select 1'), billing.query('select 1')]) // leaves idle connections in the pools
    ${transaction}
    response.sendStatus(201)
  })`)

const recipe: Recipe = {
  promise: 'an order in PostgreSQL and its invoice in MariaDB commit together',
  writes: ['shop', 'billing'],
  request: ({ system, round }) => system.post('shop', '/orders', { id: round, cents: 900 }),
  async check({ system, round, fault, replies }) {
    const orders = await system.database('shop').query(`select id from orders where id = ${round}`)
    const invoices = `select order_id as id from example_billing.invoices where order_id = ${round}`
    expect(await system.database('billing').query(invoices)).toEqual(orders)
    if (fault === 'in doubt') return expect(replies).toMatchObject([{ body: { code: 'in-doubt' } }])
    expect(orders).toHaveLength(fault === 'abort' ? 0 : 1)
    expect(replies.filter(({ status }) => status === 201)).toHaveLength(orders.length)
  },
}

const running = testRecipes(
  {
    databases: {
      shop: { schema: file('examples/several-databases/shop.sql') },
      billing: { kind: 'MariaDB', schema: 'do 0' },
    },
    files: { 'databases.ts': file('examples/several-databases/databases.ts') },
    services: { billing: { code: billing }, shop: { code: shop } },
  },
  [recipe],
)

test.each([
  ['shop', 'select gid as data from pg_prepared_xacts'],
  ['billing', 'xa recover'],
])("a job can recognise Verdict's prepared transactions in %s by their names", async (name, list) => {
  advice('docs/guides/several-databases.md', 'whose names begin with `verdict`')
  const database = running().database(name)
  let names: string[] = []
  await runRecipe(running(), recipe, {
    kind: 'late commit',
    title: 'with a job that runs before the commit',
    async run(system, send) {
      using _trap = database.proxy.before(/commit prepared|xa commit/i, async () => {
        names = (await database.query(list)).map(({ data }) => String(data))
        return 'send'
      })
      await send(1)
      await system.settle()
    },
  })
  expect(names).toEqual([expect.stringMatching(/^verdict/)])
})

import { expect } from 'vitest'
import { block, excerpt } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'
import { checkOrders, checkSale, countRows, program, shopDatabases, stockOneItem } from './mug-shop.ts'

/** Replaces the manual's fixed item and recipient with a variable. */
function withItem(code: string, variable: string): string {
  return code.replaceAll(/'mug'|'anna@example.com'/g, variable).replace('/mug/', `/\${${variable}}/`)
}

/** What these callbacks do besides placing the order, so that one transaction can do it all. */
const effects = [
  block('docs/guides/transactions.md', 'insert into attempts'),
  block('docs/guides/transactions.md', "tx.after('mailer')"),
  block('docs/guides/transactions.md', 'afterCommit(() => emitter'),
].flatMap((code) => code.split('\n').filter((line) => line.startsWith('  ') && !line.includes('placeOrder')))

const transaction = block('docs/guides/transactions.md', 'budgetMs: 5000').replace(
  'async () => {',
  `async (tx) => {\n${effects.join('\n')}\ndelayed.emit('order.placed', { sku })`,
)

const orders = program(`
  import { EventEmitter } from 'node:events'
  import { afterCommit, outside } from 'verdict'
  const events = []
  const [emitter, delayed] = ['afterCommit', 'emitAfterCommit'].map((by) =>
    new EventEmitter().on('order.placed', ({ sku }) => events.push({ by, sku })))
  ${block('docs/guides/transactions.md', 'emitAfterCommit(emitter)').replace('(emitter)', '(delayed)')}
  ${withItem(excerpt('README.md', 'const verdict =', 'const handleError'), 'request.body.sku')}
  app.post('/effects', async ({ body: { sku } }, response) => {
    ${withItem(transaction, 'sku')}
    response.json(value)
  })
  app.post('/events', ({ body }, response) => response.json(events.filter(({ sku }) => sku === body.sku)))`)

const [createUnits = '', takeUnit] = block('docs/start/when-not-to-use.md', 'skip locked').split('-- for each order')

const stock = program(`
  app.post('/items/:sku/reservations', async ({ params: { sku } }, response) => {
    const units = await pool.query(${JSON.stringify(takeUnit)}, [sku])
    const items = await pool.query('update items set free = free - 1 where sku = $1 and free > 0', [sku])
    response.sendStatus(units.rowCount + items.rowCount === 1 ? 201 : 409)
  })
  ${excerpt('README.md', 'const routes =')}`)

const mailer = program(`
  const confirm = async ({ to }) => void (await pool.query('insert into mails values ($1)', [to]))
  await startService({ name: 'mailer', database: pool, callers: ['orders'], operations: { confirm } })`)

testRecipes(
  {
    databases: {
      ...shopDatabases({ orders: 'create table attempts (sku text)', stock: createUnits }),
      mailer: { schema: 'create table mails (sku text)' },
    },
    services: { mailer: { code: mailer }, stock: { code: stock }, orders: { code: orders } },
  },
  [
    {
      promise: "the README's services sell the last unit once, with a row for each unit",
      writes: ['orders', 'stock'],
      prepare: ({ system, round }) => system.database('stock').query(`insert into units values ('${round}', 1)`),
      request: ({ system, round }) => system.post('orders', '/orders', { sku: `${round}` }),
      async check(result) {
        expect(await countRows(result, 'stock', 'units')).toBe(1 - (await checkOrders(result)))
      },
    },
    {
      promise: 'every attempt is recorded, and only a committed order has its email and its events',
      writes: ['orders', 'stock'],
      prepare: stockOneItem,
      request: ({ system, round }) => system.post('orders', '/effects', { sku: `${round}` }),
      async check(result) {
        const { system, round, fault, replies } = result
        const sold = await checkSale(result)
        expect(await countRows(result, 'orders', 'attempts')).toBeGreaterThanOrEqual(replies.length)
        await expect.poll(() => countRows(result, 'mailer', 'mails')).toBe(sold)
        const events = sold === 0 || fault === 'in doubt' ? [] : [{ by: 'afterCommit' }, { by: 'emitAfterCommit' }]
        expect((await system.post('orders', '/events', { sku: `${round}` })).body).toMatchObject(events)
      },
    },
  ],
)

import { expect } from 'vitest'
import { block, file } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'

/** Like any route without a transaction, it leaves an idle connection in the pool, which a restart then breaks. */
const plainRoute = "app.post('/plain', async (_, response) => response.json((await pool.query('select 1')).rows))"

testRecipes(
  {
    databases: {
      orders: { schema: file('examples/quickstart/orders.sql') },
      stock: { schema: file('examples/quickstart/stock.sql') },
    },
    services: {
      stock: { code: block('docs/start/quickstart.md', 'stock listens') + plainRoute },
      orders: { code: block('docs/start/quickstart.md', 'orders listens') + plainRoute },
    },
  },
  [
    {
      promise: 'the quickstart sells its last item once, and its responses are true',
      writes: ['orders', 'stock'],
      async prepare({ system, round }) {
        await system.database('stock').query(`insert into items values ('${round}', 1)`)
        for (const service of ['orders', 'stock']) await system.post(service, '/plain')
      },
      request: ({ system, round }) => system.post('orders', '/orders', { sku: `${round}` }),
      async check({ system, round, fault, replies }) {
        const orders = await system.database('orders').query(`select id, sku from orders where sku = '${round}'`)
        const items = await system.database('stock').query(`select free from items where sku = '${round}'`)
        expect(items).toEqual([{ free: 1 - orders.length }])
        if (fault === 'in doubt') return expect(replies).toMatchObject([{ body: { code: 'in-doubt' } }])
        expect(orders).toHaveLength(fault === 'abort' ? 0 : 1)
        expect(replies.filter(({ status }) => status === 201).map(({ body }) => body)).toEqual(orders)
      },
    },
  ],
)

import { expect } from 'vitest'
import { block, file } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'

testRecipes(
  {
    databases: {
      orders: { schema: file('examples/quickstart/orders.sql') },
      stock: { schema: file('examples/quickstart/stock.sql') },
    },
    services: {
      stock: { code: block('docs/start/quickstart.md', 'stock listens') },
      orders: { code: block('docs/start/quickstart.md', 'orders listens') },
    },
  },
  [
    {
      promise: 'the quickstart sells its last item once, and its responses are true',
      writes: ['orders', 'stock'],
      prepare: ({ system, round }) => system.database('stock').query(`insert into items values ('${round}', 1)`),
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

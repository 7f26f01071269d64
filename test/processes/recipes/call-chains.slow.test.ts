import { expect } from 'vitest'
import { block } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'
import { checkSale, program, shopDatabases, stockOneItem } from './mug-shop.ts'

const tenants = `
  import { AsyncLocalStorage } from 'node:async_hooks'
  const tenants = new AsyncLocalStorage()`

const ledger = program(`
  const book = async ({ sku }, { metadata }) => void (await pool.query('insert into entries values ($1, $2)', [sku, metadata.tenant]))
  ${block('docs/guides/call-chains.md', '// ledger')}`)

// The page starts stock twice, so the first block only supplies the operation for the second.
const stock = program(`
  import { refuse } from 'verdict'
  ${tenants}
  ${block('docs/guides/call-chains.md', '// stock').replace('await startService', 'const options = ')}
  const operations = {
    async reserve(input, context) {
      await options.operations.reserve(input, context)
      return tenants.getStore()
    },
  }
  ${block('docs/guides/call-chains.md', 'around({')}`)

const orders = program(`
  ${tenants}
  ${block('docs/guides/call-chains.md', 'metadata: () =>')}
  const reserve = ({ sku }) => verdict.join(async (tx) => {
    await pool.query('insert into orders (sku) values ($1)', [sku])
    return await tx.on('stock').reserve({ sku })
  })
  app.use((request, _response, next) => tenants.run(request.body.tenant, next))
  ${block('docs/guides/call-chains.md', 'verdict.join(')}`)

testRecipes(
  {
    databases: { ...shopDatabases(), ledger: { schema: 'create table entries (sku text, tenant text)' } },
    services: { ledger: { code: ledger }, stock: { code: stock }, orders: { code: orders } },
  },
  [
    {
      promise: "a chain of operations sells the last item once, and each service sees the buyer's tenant",
      writes: ['orders', 'stock', 'ledger'],
      prepare: stockOneItem,
      request: ({ system, round }, customer) =>
        system.post('orders', '/reservations', { sku: `${round}`, tenant: `${customer}` }),
      async check(result) {
        const { system, round, replies } = result
        const entries = await system.database('ledger').query(`select tenant from entries where sku = '${round}'`)
        expect(entries).toHaveLength(await checkSale(result))
        for (const { body, customer } of replies.filter(({ status }) => status === 201))
          expect([body, entries]).toEqual([`${customer}`, [{ tenant: `${customer}` }]])
      },
    },
  ],
)

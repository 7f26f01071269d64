// Runs examples/nextjs without Next.js. test/compatibility/dependencies/nextjs.test.ts builds it with the framework.
import { expect, test } from 'vitest'
import { file } from './harness/manual.ts'
import { type Recipe, testRecipes } from './harness/recipes.ts'
import { expectTrueReplies, stockOperations, webService } from './library-programs.ts'

/** Resolves the imports as a bundler would. */
const resolved = (code: string): string =>
  code.replace('next/navigation', '../navigation').replaceAll(/'(\.\.?\/[\w./]+)'/g, "'$1.ts'")

const files = {
  'lib/verdict.ts': resolved(file('examples/nextjs/lib/verdict.ts')),
  'lib/orders.ts': resolved(file('examples/nextjs/lib/orders.ts')),
  'instrumentation.ts': resolved(file('examples/nextjs/instrumentation.ts')),
  'app/api/orders/route.ts': resolved(file('examples/nextjs/app/api/orders/route.ts')),
  'app/actions.ts': resolved(file('examples/nextjs/app/actions.ts')),
  'navigation.ts': 'export function redirect(location) { throw { location } }',
}

// Like Next.js, it answers an error that a handler or an action throws with a bare 500.
const shop = webService(`
  import { order } from './app/actions.ts'
  import { POST } from './app/api/orders/route.ts'
  import { register } from './instrumentation.ts'
  import { pool } from './lib/verdict.ts'
  process.env.NEXT_RUNTIME = 'nodejs'
  await register()
  app.post('/reads', async (request, response) => response.json((await pool.query('select 1')).rows))
  app.post('/route', async ({ body }, response) => {
    const request = new Request(process.env.SHOP_URL, { method: 'POST', body: JSON.stringify(body) })
    const reply = await POST(request).catch(() => Response.json({}, { status: 500 }))
    response.status(reply.status).json(await reply.json())
  })
  app.post('/action', async ({ body }, response) => {
    const { location } = await order(new URLSearchParams(body)).catch((signal) => signal)
    if (location === undefined) return response.sendStatus(500)
    response.status(location === '/?ordered' ? 201 : 409).json({ code: location.split('=')[1] })
  })`)

function ordering(entry: string): Recipe {
  return {
    promise: `the ${entry} sells the last item once, and its responses are true`,
    writes: ['shop', 'stock'],
    async prepare({ system, round }) {
      await system.database('stock').query(`insert into items values ('${round}', 1)`)
      await system.post('shop', '/reads') // leaves an idle connection, which a restart breaks
    },
    request: ({ system, round }) => system.post('shop', `/${entry}`, { sku: `${round}` }),
    async check(result) {
      const where = `where sku = '${result.round}'`
      const { length } = await result.system.database('shop').query(`select from orders ${where}`)
      expect(await result.system.database('stock').query(`select free from items ${where}`)).toEqual([
        { free: 1 - length },
      ])
      expectTrueReplies(result, length, 1)
    },
  }
}

const getSystem = testRecipes(
  {
    databases: {
      shop: { schema: 'create table orders (sku text)' },
      stock: { schema: file('examples/quickstart/stock.sql') },
    },
    services: { stock: { code: stockOperations }, shop: { code: shop } },
    files,
  },
  [ordering('route'), ordering('action')],
)

test('after a crash, the shop finishes its prepared branch without a request', async () => {
  const system = getSystem()
  const database = system.database('shop')
  const killed = Promise.withResolvers<void>()
  using _trap = database.proxy.before(/commit prepared/i, async () => {
    await system.service('shop').kill()
    killed.resolve()
    return 'cut'
  })
  await Promise.allSettled([system.post('shop', '/route', { sku: 'mug' }), killed.promise])
  expect(await database.prepared()).not.toEqual([])
  await system.service('shop').start()
  await expect.poll(() => database.query("select from orders where sku = 'mug'")).toHaveLength(1)
})

test('a shop that starts while Verdict is down reports that it is unavailable', async () => {
  const system = getSystem()
  await Promise.all([system.cluster.member('a').kill(), system.service('shop').kill()])
  await system.service('shop').start()
  const body = { code: 'unavailable' }
  expect(await system.post('shop', '/route', { sku: 'mug' })).toMatchObject({ status: 503, body })
  expect(await system.post('shop', '/action', { sku: 'mug' })).toMatchObject({ body })
})

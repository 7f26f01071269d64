import { expect, test } from 'vitest'
import { file } from './harness/manual.ts'
import { testRecipes } from './harness/recipes.ts'
import type { Reply } from './harness/system.ts'

const orders = `${file('examples/error-handlers/rethrow.ts')}
  import express from 'express'
  import { Pool } from 'pg'
  import { startService } from 'verdict'
  const { DATABASE_URL, PORT, STOCK_URL } = process.env
  const verdict = await startService({ name: 'orders', database: new Pool({ connectionString: DATABASE_URL }), calls: { stock: STOCK_URL } })
  const handlers = { TRPCError: rethrowForTrpc, HTTPException: rethrowForHono, GraphQLError: rethrowForYoga }
  const errors = {
    TRPCError: new TRPCError({ code: 'CONFLICT', message: 'Sold out.' }),
    HTTPException: new HTTPException(409, { message: 'Sold out.' }),
    GraphQLError: new GraphQLError('Sold out.'),
  }
  express().post('/', express.json(), async ({ body: { name, form, isBroken } }, response) => {
    const work = () => isBroken ? fetch(STOCK_URL, { method: 'POST' }).then(() => {}) : Promise.reject(errors[name])
    const error = await verdict[form](work).catch(handlers[name]).catch((thrown) => thrown)
    response.json({ isSame: error === errors[name], isOwn: error instanceof errors[name].constructor, message: error.message })
  }).listen(PORT, 'localhost', () => console.log('listens'))`

const stock = `import express from 'express'
  import { Pool } from 'pg'
  import { startService } from 'verdict'
  const pool = new Pool({ connectionString: process.env.DATABASE_URL })
  const app = express().post('/', async (_, response) => response.json(await pool.query('select from secret_table')))
  await startService({ name: 'stock', database: pool, http: app, routes: ['POST /'], callers: ['orders'] })
  app.listen(process.env.PORT, 'localhost', () => console.log('listens'))`

const running = testRecipes(
  {
    databases: { orders: { schema: 'select' }, stock: { schema: 'select' } },
    services: { stock: { code: stock }, orders: { code: orders } },
  },
  [],
)

test.each(['TRPCError', 'HTTPException', 'GraphQLError'])(
  "rethrow keeps a %s, and hides Verdict's message",
  async (name) => {
    for (const form of ['transaction', 'join']) {
      const post = (isBroken: boolean): Promise<Reply> => running().post('orders', '/', { name, form, isBroken })
      expect((await post(false)).body).toMatchObject({ isSame: true })
      const message = expect.not.stringMatching(/secret|stock|main_/)
      expect((await post(true)).body).toEqual({ isSame: false, isOwn: true, message })
    }
  },
)

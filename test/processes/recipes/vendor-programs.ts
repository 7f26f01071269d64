// The services on which the recipes for Sentry and Datadog run. An order says `by` which way it reaches the function
// `work` of stock, and what that function `does`.

/** The number of orders that a test sends at once. `work` waits until all of them have set their users. */
export const concurrentOrders = 4

const service = (code: string): string => `import express from 'express'
  import { Pool } from 'pg'
  import { refuse } from 'verdict'
  const pool = new Pool({ connectionString: process.env.DATABASE_URL })
  const app = express().use(express.json())
  ${code}
  app.listen(Number(process.env.PORT), '127.0.0.1', () => console.log('listens'))`

export const ordersProgram: string = service(`import { startService } from 'verdict'
  const stock = process.env.STOCK_URL
  const operations = { decline() { throw refuse('declined') } }
  const verdict = await startService({ name: 'orders', database: pool, calls: { stock }, operations, callers: ['stock'] })
  app.post('/orders', async ({ body }, response) => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    const outcome = verdict.transaction(async (tx) => {
      await pool.query("insert into entries values ('orders')")
      if (body.by === 'route') await fetch(stock + '/work', request)
      if (body.by === 'operation') await tx.on('stock').work(body)
      if (body.by === 'deferred') tx.after('stock').work(body)
    }, { budgetMs: 30_000 })
    response.send(await outcome.then(() => 'committed', (error) => error.reason?.code ?? error.message))
  })`)

const plainStart = `import { startService } from 'verdict'
  await startService({ name: 'stock', database: pool, callers: ['orders'], operations })`

/** @param start the code that calls `startService`, to whose options the route and an error class are added */
export function stockProgram(start: string = plainStart): string {
  return service(`const sentry = typeof Sentry === 'undefined' ? undefined : Sentry
    class SoldOut extends Error { status = 409 }
    const groups = {}
    async function work({ user, by, does }, context) {
      if (context?.attempt > 1) return
      sentry?.setUser({ id: user })
      const group = (groups[by + does] ??= { count: 0, ...Promise.withResolvers() })
      if (++group.count === ${concurrentOrders}) {
        console.log('ran', by, does)
        group.resolve()
      }
      await group.promise
      await pool.query("insert into entries values ('stock')")
      if (does === 'fail') throw new TypeError(user)
      if (does === 'refuse') throw refuse('sold-out', 'None is left.', { status: 409 })
      if (does === 'refuse-by-class') throw new SoldOut()
      if (does === 'pass-on-refusal') await context.on('orders').decline()
    }
    const operations = { work }
    app.post('/work', async ({ body }, response) => response.json(await work(body)))
    ${start.replace('database: pool,', "$& http: app, routes: ['POST /work'], refusals: { 'sold-out': SoldOut },")}`)
}

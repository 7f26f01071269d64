// What the tests of the guides to libraries put around a code block to make it a service.
import { expect } from 'vitest'
import { expectRowsAsReported, type Result } from './harness/recipes.ts'

/** A program in which the code finds an Express `app`, and the names that the guides take for granted. */
export function webService(code: string): string {
  return `import express from 'express'
    import { Pool } from 'pg'
    import { connect, defineParticipant, outside, refuse, startService } from 'verdict'
    const { DATABASE_URL: connectionString, STOCK_URL: stockUrl, TICKETS_URL: ticketsUrl } = process.env
    const app = express().use(express.json())
    ${code}
    app.use((error, request, response, next) => {
      console.error(error)
      response.status(error.status ?? 500).json(error.answer ?? {})
    })
    const server = app.listen(Number(process.env.PORT), 'localhost', () => console.log('listens'))`
}

/** Moves the transaction at the end of a block into the route `POST /orders`. */
export function withOrderRoute(code: string): string {
  return code.replace(
    /^await verdict\.transaction[\s\S]*/m,
    `app.post('/orders', async ({ body: { sku, eventId } }, response) => {
      $&
      response.sendStatus(201)
    })`,
  )
}

/** Asserts that the replies agree with the number of stored orders, of which there can be at most `limit`. */
export function expectTrueReplies(result: Result, orders: number, limit: number = result.replies.length): void {
  const { fault, replies } = result
  if (fault === 'in doubt') {
    expectRowsAsReported(result, orders)
    expect(replies).toMatchObject([{ body: { code: 'in-doubt' } }])
    return
  }
  expect(orders).toBe(fault === 'abort' ? 0 : limit)
  expect(replies.filter(({ status }) => status === 201)).toHaveLength(orders)
}

/** A service whose operations reserve an item and report how many are free, in the table of the quickstart. */
export const stockOperations: string = webService(`
  const pool = new Pool({ connectionString }).on('error', () => {})
  async function reserve({ sku }) {
    const { rowCount } = await pool.query('update items set free = free - 1 where sku = $1 and free > 0', [sku])
    if (rowCount === 0) throw refuse('sold-out')
    return {}
  }
  const free = async ({ sku }) => (await pool.query('select free from items where sku = $1', [sku])).rows[0].free
  await startService({ name: 'stock', database: pool, callers: ['orders', 'shop'], operations: { reserve, free } })`)

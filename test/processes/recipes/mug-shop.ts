// The quickstart's shop, as the setting for recipes that sell an item. Each round has its own item.
import { expect } from 'vitest'
import { file } from './harness/manual.ts'
import { expectRowsAsReported, type Result, type Round } from './harness/recipes.ts'
import type { SystemOptions } from './harness/system.ts'

/** The quickstart's databases, with further tables. */
export function shopDatabases({ orders = '', stock = '' } = {}): SystemOptions['databases'] {
  return {
    orders: { schema: file('examples/quickstart/orders.sql') + orders },
    stock: { schema: file('examples/quickstart/stock.sql') + stock },
  }
}

/** An Express service around code of the manual, with the names that the manual takes for granted. */
export function program(code: string): string {
  return `
    import express from 'express'
    import { Pool } from 'pg'
    import { startService } from 'verdict'
    const { PORT: port, STOCK_URL: stockUrl } = process.env
    const pool = new Pool({ connectionString: process.env.DATABASE_URL }).on('error', () => {})
    const app = express().use(express.json())
    const listen = app.listen.bind(app)
    app.listen = () => listen(Number(port), 'localhost', () => console.log('listens'))
    ${code}
    app.use((error, _request, response, _next) => {
      console.error(error)
      response.status(error.status ?? 500).json(error.answer ?? {})
    })
    ${code.includes('app.listen(') ? '' : 'app.listen()'}`
}

export async function stockOneItem({ system, round }: Round): Promise<void> {
  await system.database('stock').query(`insert into items values ('${round}', 1)`)
}

/** Counts the rows of this round's item. */
export async function countRows({ system, round }: Round, database: string, table: string): Promise<number> {
  return (await system.database(database).query(`select sku from ${table} where sku = '${round}'`)).length
}

/** Checks that the only item was sold if it could be, and that the replies are true. Returns the number of orders. */
export async function checkOrders(result: Result): Promise<number> {
  const { fault, replies } = result
  const sold = await countRows(result, 'orders', 'orders')
  expectRowsAsReported(result, sold)
  if (fault === 'in doubt') expect(replies).toMatchObject([{ body: { code: 'in-doubt' } }])
  else {
    expect(sold, JSON.stringify(replies)).toBe(fault === 'abort' ? 0 : 1)
    expect(replies.filter(({ status }) => status < 300)).toHaveLength(sold)
    const errors = replies.filter(({ status }) => status === 500)
    expect(errors, 'errors that are neither a refusal nor an outage').toEqual([])
  }
  return sold
}

/** Like `checkOrders`, and also checks that the stock agrees with the orders. */
export async function checkSale(result: Result): Promise<number> {
  const sold = await checkOrders(result)
  const items = await result.system.database('stock').query(`select free from items where sku = '${result.round}'`)
  expect(items).toEqual([{ free: 1 - sold }])
  return sold
}

import { z } from 'zod'

/** The pool of the service, or a single connection. */
interface Database {
  query(text: string, values?: unknown[]): Promise<unknown>
}

/** One row for each order that was paid and reserved. */
export const schema = `
  create table if not exists placed_order (
    id text primary key, customer text not null, sku text not null,
    quantity integer not null check (quantity > 0), cents bigint not null
  );
`

export const orderSchema = z.object({
  orderId: z.string().min(1),
  customer: z.string().min(1),
  sku: z.string().min(1),
  quantity: z.number().int().positive(),
  cents: z.number().int().positive(),
})

export async function saveOrder(database: Database, order: z.infer<typeof orderSchema>): Promise<void> {
  const insert = 'insert into placed_order (id, customer, sku, quantity, cents) values ($1, $2, $3, $4, $5)'
  await database.query(insert, [order.orderId, order.customer, order.sku, order.quantity, order.cents])
}

/** Creates the table, unless it exists. */
export async function migrate(database: Database): Promise<void> {
  await database.query(`begin; select pg_advisory_xact_lock(1); ${schema}; commit`)
}

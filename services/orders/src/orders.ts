import { defineParticipant } from 'verdict'
import { postgres } from 'verdict/postgres'
import { z } from 'zod'

/** One row for each order that was paid and reserved. */
export const schema = `
  create table if not exists placed_order (
    id text primary key, customer text not null, sku text not null,
    quantity integer not null check (quantity > 0), cents bigint not null
  );
`

const place = z.object({
  orderId: z.string().min(1),
  customer: z.string().min(1),
  sku: z.string().min(1),
  quantity: z.number().int().positive(),
  cents: z.number().int().positive(),
})

/** The participant `orders`. It owns one PostgreSQL database, which all of its instances use. */
export function defineOrders(connectionString: string) {
  return defineParticipant({
    name: 'orders',
    resource: postgres({ connectionString, strict: true }),
    operations: {
      place: {
        input: place,
        async run({ orderId, customer, sku, quantity, cents }, { sql }) {
          await sql.query('insert into placed_order (id, customer, sku, quantity, cents) values ($1, $2, $3, $4, $5)', [
            orderId,
            customer,
            sku,
            quantity,
            cents,
          ])
          return { orderId }
        },
      },
      totals: {
        input: z.undefined(),
        async run(_, { sql }) {
          const { rows } = await sql.query<Record<'orders' | 'cents' | 'items', string | null>>(
            'select count(*) as orders, sum(cents) as cents, sum(quantity) as items from placed_order',
          )
          const [row] = rows
          return { orders: Number(row?.orders), cents: Number(row?.cents ?? 0), items: Number(row?.items ?? 0) }
        },
      },
    },
  })
}

/** The type that clients need to call this participant, without any of its code. */
export type Orders = ReturnType<typeof defineOrders>

import { z } from 'zod'

/** The pool of the service, or a single connection. */
interface Database {
  query(text: string, values?: (string | number)[]): Promise<unknown>
}

const centsForPoint = 100

export const earningSchema = z.object({
  orderId: z.string().min(1).max(255),
  member: z.string().min(1).max(255),
  cents: z.number().int().positive(),
})

/** Gives a member the points for an order. */
export async function earn(
  database: Database,
  { orderId, member, cents }: z.infer<typeof earningSchema>,
): Promise<void> {
  const points = Math.floor(cents / centsForPoint)
  await database.query('insert into earning (order_id, member, points) values (?, ?, ?)', [orderId, member, points])
  const add = 'insert into member (id, points) values (?, ?) on duplicate key update points = points + ?'
  await database.query(add, [member, points, points])
}

/**
 * Creates the tables, unless they exist. They have one row for each customer who has points, and one for each order
 * that earned them.
 */
export async function migrate(database: Database): Promise<void> {
  const id = 'varchar(255) character set utf8mb4 collate utf8mb4_bin'
  await database.query(`create table if not exists member (id ${id} primary key, points bigint not null)`)
  await database.query(
    `create table if not exists earning (order_id ${id} primary key, member ${id} not null, points bigint not null)`,
  )
}

import type { RowDataPacket } from 'mysql2'
import { defineParticipant } from 'verdict'
import { mysql } from 'verdict/mysql'
import { z } from 'zod'

const id = 'varchar(255) character set utf8mb4 collate utf8mb4_bin'

/** One row for each customer who has points, and one for each order that earned them. */
export const schema = `
  create table if not exists member (id ${id} primary key, points bigint not null);
  create table if not exists earning (order_id ${id} primary key, member ${id} not null, points bigint not null);
`

const centsForPoint = 100

const earn = z.object({
  orderId: z.string().min(1).max(255),
  member: z.string().min(1).max(255),
  cents: z.number().int().positive(),
})

/** The participant `loyalty`. It owns one database of MariaDB or MySQL, which all of its instances use. */
export function defineLoyalty(uri: string) {
  return defineParticipant({
    name: 'loyalty',
    resource: mysql({ uri, strict: true }),
    operations: {
      earn: {
        input: earn,
        async run({ orderId, member, cents }, { sql }) {
          const points = Math.floor(cents / centsForPoint)
          await sql.query('insert into earning (order_id, member, points) values (?, ?, ?)', [orderId, member, points])
          await sql.query('insert into member (id, points) values (?, ?) on duplicate key update points = points + ?', [
            member,
            points,
            points,
          ])
          return { points }
        },
      },
      countEarnings: {
        input: z.undefined(),
        async run(_, { sql }) {
          const [[row]] = await sql.query<RowDataPacket[]>('select count(*) as earnings from earning')
          return Number(row?.['earnings'])
        },
      },
    },
  })
}

/** The type that clients need to call this participant, without any of its code. */
export type Loyalty = ReturnType<typeof defineLoyalty>

import { defineParticipant } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { z } from 'zod'

/** The entries have no unique key, so that a duplicate write is visible. */
export const schema = `
  create table account (id integer primary key, cents bigint not null);
  create table entry (transfer text not null, cents bigint not null);
`

export function defineBank(name: string, connectionString: string) {
  return defineParticipant({
    name,
    resource: postgres({ connectionString }),
    callers: ['teller'],
    operations: {
      move: {
        input: z.object({ transfer: z.string(), account: z.number().int(), cents: z.number().int() }),
        async run({ transfer, account, cents }, { sql }) {
          await sql.query('update account set cents = cents + $2 where id = $1', [account, cents])
          await sql.query('insert into entry values ($1, $2)', [transfer, cents])
        },
      },
    },
  })
}

export type Bank = ReturnType<typeof defineBank>

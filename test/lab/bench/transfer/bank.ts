import { afterCommit, refuse } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import pg from 'pg'
import { startService } from 'verdict'
import { z } from 'zod'

/** Accounts of each bank, and what each holds at first. */
export const accounts = 10_000
export const openingCents = 1_000_000

/** The two banks of the transfer, each with a separate PostgreSQL server. */
export const banks = ['bank-a', 'bank-b'] as const
export type BankName = (typeof banks)[number]

/** Branches of a bank: those in flight, and as many again that have received their outcome and are being ended. */
export const capacity: number = Number(process.env['CAPACITY'] ?? 160)
/**
 * Sessions stay open during the turns of other systems, as the baseline's do, because reopening them would be measured
 * as a cost of a transfer.
 */
export const idleSessionMs = 3_600_000

/**
 * Starts a bank as a service. Its operations move money into or out of an account, read it or all accounts, or write it
 * as a deferred call.
 * @param announce notifies the client that waits on this port that its deferred call is done
 */
export function startBank(
  name: BankName,
  connectionString: string,
  servers: string,
  announce: (port: number) => unknown,
) {
  return startService({
    name,
    servers,
    database: postgres({ connectionString, capacity, idleSessionMs }),
    signals: [],
    callers: ['bench', 'soak'],
    operations: {
      balance: {
        input: z.object({ account: z.number().int() }),
        async run({ account }, { sql }) {
          const found = await sql.query<{ cents: string }>('select cents from account where id = $1', [account])
          return Number(found.rows[0]?.cents)
        },
      },
      total: {
        input: z.undefined(),
        async run(_, { sql }) {
          return Number((await sql.query<{ cents: string }>('select sum(cents) as cents from account')).rows[0]?.cents)
        },
      },
      move: {
        input: z.object({ account: z.number().int(), cents: z.number().int() }),
        async run({ account, cents }, { sql }) {
          const moved = await sql.query('update account set cents = cents + $2 where id = $1', [account, cents])
          if (moved.rowCount === 0) throw refuse('unknown-account', `There is no account ${account}.`)
        },
      },
      touch: {
        input: z.object({ account: z.number().int(), announceOn: z.number().int().optional() }),
        async run({ account, announceOn }, { sql }) {
          await sql.query('update account set cents = cents where id = $1', [account])
          if (announceOn !== undefined) afterCommit(() => announce(announceOn))
        },
      },
    },
  })
}

export type Bank = Awaited<ReturnType<typeof startBank>>

/** Makes the accounts of a bank in its database. */
export async function openAccounts(url: string): Promise<void> {
  await withClient(url, async (client) => {
    await client.query('create table account (id integer primary key, cents bigint not null check (cents >= 0))')
    await client.query('insert into account select n, $1 from generate_series(1, $2) n', [openingCents, accounts])
  })
}

/** Resolves once the banks have made the deferred calls that do not wait for the next day. */
export async function callsMade(urls: readonly string[]): Promise<void> {
  const waits = "select count(*) as count from verdict.call where due < now() + interval '1 hour'"
  for (const url of urls)
    await withClient(url, async (client) => {
      while (Number((await client.query<{ count: string }>(waits)).rows[0]?.count) > 0)
        await new Promise((resolve) => setTimeout(resolve, 20))
    })
}

/** All the money of a bank, and the branches that are still prepared in its database. */
export async function readBooks(url: string): Promise<{ readonly cents: number; readonly prepared: number }> {
  return await withClient(url, async (client) => {
    const money = await client.query<{ cents: string }>('select sum(cents) as cents from account')
    const prepared = await client.query<{ count: string }>('select count(*) as count from pg_prepared_xacts')
    return { cents: Number(money.rows[0]?.cents), prepared: Number(prepared.rows[0]?.count) }
  })
}

async function withClient<T>(url: string, work: (client: pg.Client) => Promise<T>): Promise<T> {
  const client = new pg.Client(url)
  await client.connect()
  try {
    return await work(client)
  } finally {
    await client.end()
  }
}

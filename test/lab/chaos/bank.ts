import { appendFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { type LmdbStore, lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import { type CallContext, type DeferredCallContext, refuse } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import type { OperationContract } from '@verdict/protocol'
import type { ResultSetHeader, RowDataPacket } from 'mysql2'
import { type ServiceOptions, startService } from 'verdict'
import { z } from 'zod'
import { signatureOf } from './books.ts'
import type { DatabaseKind } from './database.ts'

/** What each account holds at first. */
export const openingCents = 10_000

// Entries and receipts have no unique key, so that a duplicate write is visible.
const schema = `
  create table account (id integer primary key, cents bigint not null check (cents >= 0));
  create table entry (transfer text not null, account integer not null, cents bigint not null);
`
const receipts = 'create table receipt (transfer text not null, key text not null);'

/** Makes the tables and accounts of a bank. */
export function openingScript(kind: DatabaseKind, accounts: number): string {
  const rows = Array.from({ length: accounts }, (_, account) => `(${account}, ${openingCents})`)
  return `${schema} ${kind === 'PostgreSQL' ? receipts : ''} insert into account values ${rows.join()}`
}

const move = z.object({ transfer: z.string(), account: z.number().int(), cents: z.number().int() })

/** The money of a bank, read while all accounts were locked. */
export interface Total {
  readonly cents: number
  readonly accounts: number
}

const sumOfAccounts = 'select sum(cents) as cents from account'

const confirmed = z.object({ transfer: z.string(), countersignedBy: z.exactOptional(z.string()) })
const countersigned = z.object({ transfer: z.string(), countersignedBy: z.string() })
const signature = z.object({ transfer: z.string(), key: z.string() })

type Signature = z.infer<typeof signature>

/** What one bank knows of itself and of the others. */
interface SigningBank {
  readonly name: string
  readonly operations: {
    readonly countersign: OperationContract<z.infer<typeof countersigned>, void>
    readonly sign: OperationContract<Signature, void>
  }
}

/** Defers the step that follows a confirmation, if the transfer has one. */
function deferCountersigning(
  bank: string,
  { transfer, countersignedBy }: z.infer<typeof confirmed>,
  after: DeferredCallContext['after'],
): void {
  if (countersignedBy !== undefined) after<SigningBank>(bank).countersign({ transfer, countersignedBy })
}

/** A deferred call that writes in its own bank and in another one, and so becomes a transaction (rule R43). */
async function countersign(
  { transfer, countersignedBy }: z.infer<typeof countersigned>,
  { on, key }: Pick<CallContext, 'on'> & Pick<DeferredCallContext, 'key'>,
  write: (signed: Signature) => Promise<unknown>,
): Promise<void> {
  const signed = { transfer: signatureOf(transfer), key }
  await write(signed)
  await on<SigningBank>(countersignedBy).sign(signed)
  await pause(replyMs)
}

/** What operations do outside all transactions. */
export interface Witness {
  /** Called with each execution of `move`, also if it is rolled back. */
  moved(transfer: string): void
  /** A request of a deferred call to another system. */
  requested(transfer: string, key: string): void
}

/** Notes what happens in two files that begin with this path. */
export function witnessIn(path: string): Witness {
  return {
    moved: (transfer) => appendFileSync(`${path}.executions`, `${transfer}\n`),
    requested: (transfer, key) => appendFileSync(`${path}.requests`, `${JSON.stringify({ transfer, key })}\n`),
  }
}

/** How long the other system takes to reply to a request. Meanwhile the process may be killed. */
const replyMs = 20

/**
 * A deferred operation that hangs until a given time, as a request to a system that is down does. It must not delay
 * `confirm`.
 */
const hang = {
  input: z.object({ untilMs: z.number() }),
  async run({ untilMs }: { readonly untilMs: number }): Promise<void> {
    if (Date.now() < untilMs) await new Promise<never>(() => {})
  },
}

/** A short time limit, so that the last hanging jobs end soon after the faults. */
const outbox = { hang: { budgetMs: 2_000 } }

export type BankOptions = Pick<ServiceOptions, 'name' | 'servers' | 'callers' | 'settings' | 'onEvent'>

export function startBank(options: BankOptions, connectionString: string, witness: Witness) {
  const addReceipt = async (sql: PostgresSession['sql'], { transfer, key }: Signature): Promise<void> => {
    await sql.query('insert into receipt values ($1, $2)', [transfer, key])
  }
  return startService({
    ...options,
    database: postgres({ connectionString }),
    outbox,
    operations: {
      hang,
      move: {
        input: move,
        async run({ transfer, account, cents }, { sql }) {
          witness.moved(transfer)
          const moved = await sql.query('update account set cents = cents + $2 where id = $1 and cents + $2 >= 0', [
            account,
            cents,
          ])
          if (moved.rowCount === 0)
            throw refuse('insufficient-funds', `Account ${account} has less than ${-cents} cents.`)
          await sql.query('insert into entry values ($1, $2, $3)', [transfer, account, cents])
        },
      },
      /** Deferred by clients until the transfer is committed. */
      confirm: {
        input: confirmed,
        async run(input, { sql, key, after }) {
          witness.requested(input.transfer, key)
          await pause(replyMs)
          await addReceipt(sql, { transfer: input.transfer, key })
          deferCountersigning(options.name, input, after)
        },
      },
      countersign: {
        input: countersigned,
        run: (input, { sql, on, key }) => countersign(input, { on, key }, (signed) => addReceipt(sql, signed)),
      },
      sign: { input: signature, run: (signed, { sql }) => addReceipt(sql, signed) },
      /** Adds up the accounts without a lock, for a snapshot. */
      sum: {
        input: z.undefined(),
        async run(_, { sql }): Promise<number> {
          return Number((await sql.query<{ cents: string }>(sumOfAccounts)).rows[0]?.cents)
        },
      },
      /** Locks every account against changes, until the transaction ends, and adds them up. */
      total: {
        input: z.undefined(),
        async run(_, { sql }): Promise<Total> {
          const { rows } = await sql.query<{ cents: string }>('select cents from account order by id for share')
          return { cents: rows.reduce((sum, row) => sum + Number(row.cents), 0), accounts: rows.length }
        },
      },
    },
  })
}

/** A bank in MySQL or MariaDB, where no calls can be deferred. */
export function startMysqlBank(options: BankOptions, uri: string, witness: Witness) {
  return startService({
    ...options,
    database: mysql({ uri, allowRepeatableRead: true }),
    operations: {
      move: {
        input: move,
        async run({ transfer, account, cents }, { sql }) {
          witness.moved(transfer)
          const text = 'update account set cents = cents + ? where id = ? and cents + ? >= 0'
          const [{ affectedRows }] = await sql.query<ResultSetHeader>(text, [cents, account, cents])
          if (affectedRows === 0)
            throw refuse('insufficient-funds', `Account ${account} has less than ${-cents} cents.`)
          await sql.query('insert into entry values (?, ?, ?)', [transfer, account, cents])
        },
      },
      sum: {
        input: z.undefined(),
        async run(_, { sql }): Promise<number> {
          const [[row]] = await sql.query<RowDataPacket[]>(sumOfAccounts)
          return Number(row?.['cents'])
        },
      },
      total: {
        input: z.undefined(),
        async run(_, { sql }): Promise<Total> {
          // MariaDB keeps no shared locks until the outcome.
          const [rows] = await sql.query<RowDataPacket[]>('select cents from account order by id for update')
          return { cents: rows.reduce((sum, row) => sum + Number(row['cents']), 0), accounts: rows.length }
        },
      },
    },
  })
}

const held = z.number().int().optional()
const receiptKeys = z.array(z.string()).optional()

export function startVault(options: BankOptions, path: string, accounts: number, witness: Witness) {
  /** A `get` locks its key in a transaction, and takes no lock in a snapshot. */
  const sumOf = async (store: LmdbStore): Promise<number> => {
    let sum = 0
    for (let account = 0; account < accounts; account += 1)
      sum += held.parse(await store.get(`account/${account}`)) ?? openingCents
    return sum
  }
  const addReceipt = async (store: LmdbStore, { transfer, key }: Signature): Promise<void> => {
    const before = receiptKeys.parse(await store.getForUpdate(`receipt/${transfer}`))
    await store.put(`receipt/${transfer}`, [...(before ?? []), key])
  }
  return startService({
    ...options,
    // Its disk may be one in memory, which can be filled; no fault here is a power cut.
    database: lmdb({ path, durability: 'weak' }),
    outbox,
    operations: {
      hang,
      move: {
        input: move,
        async run({ transfer, account, cents }, { store }) {
          witness.moved(transfer)
          const left = (held.parse(await store.getForUpdate(`account/${account}`)) ?? openingCents) + cents
          if (left < 0) throw refuse('insufficient-funds', `Account ${account} has less than ${-cents} cents.`)
          await store.put(`account/${account}`, left)
          await store.put(`entry/${transfer}/${account}`, cents)
        },
      },
      confirm: {
        input: confirmed,
        async run(input, { store, key, after }) {
          witness.requested(input.transfer, key)
          await pause(replyMs)
          await addReceipt(store, { transfer: input.transfer, key })
          deferCountersigning(options.name, input, after)
        },
      },
      countersign: {
        input: countersigned,
        run: (input, { store, on, key }) => countersign(input, { on, key }, (signed) => addReceipt(store, signed)),
      },
      sign: { input: signature, run: (signed, { store }) => addReceipt(store, signed) },
      sum: { input: z.undefined(), run: (_, { store }) => sumOf(store) },
      total: {
        input: z.undefined(),
        async run(_, { store }): Promise<Total> {
          return { cents: await sumOf(store), accounts }
        },
      },
    },
  })
}

/** What a client needs to call any of them: all kinds offer the same, except for the deferred calls. */
export type Bank = Awaited<ReturnType<typeof startBank>>

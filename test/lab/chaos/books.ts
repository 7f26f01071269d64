import { open } from 'lmdb'
import { unpack } from 'msgpackr'
import { createConnection, type RowDataPacket } from 'mysql2/promise'
import pg from 'pg'

/** One movement of money in a store. */
export interface Movement {
  readonly transfer: string
  readonly account: number
  readonly cents: number
}

/** What a call after the commit of a transfer has written, under its key. */
export interface Receipt {
  readonly transfer: string
  readonly key: string
}

/** The name under which the receipts of a transfer's countersignature are stored. */
export function signatureOf(transfer: string): string {
  return `${transfer} signed`
}

/** What a store holds, read beside the service that owns it. */
export interface Books {
  readonly bank: string
  readonly balances: ReadonlyMap<number, number>
  readonly movements: readonly Movement[]
  readonly receipts: readonly Receipt[]
  /** Keys of the deferred calls that are not done. */
  readonly waiting: readonly string[]
  /** The outcomes that the store has for ended branches. */
  readonly ended: readonly { readonly id: string; readonly state: string }[]
  /** Transactions whose branch is prepared and not ended. */
  readonly prepared: readonly string[]
  /** Accounts that a transaction keeps locked. */
  readonly locked: readonly number[]
}

const idParts = 5 // between `_`, behind `verdict` and the participant, in the name of a prepared transaction

/** Never waits for a lock: a row that is locked is left out. */
const freeAccounts = 'select id from account for update skip locked'

/** Reads a PostgreSQL database with plain SQL. */
export async function readPostgres(bank: string, url: string): Promise<Books> {
  const client = new pg.Client(url)
  await client.connect()
  try {
    const accounts = await client.query<{ id: number; cents: string }>('select id, cents from account')
    const entries = await client.query<{ transfer: string; account: number; cents: string }>('select * from entry')
    const receipts = await client.query<Receipt>('select * from receipt')
    const calls = await client.query<{ key: string }>(`select key from verdict.call where participant <> '(received)'`)
    const rows = await client.query<{ id: string; state: string }>('select id, state from verdict.branch')
    const free = await client.query<{ id: number }>(freeAccounts)
    const held = await client.query<{ gid: string }>('select gid from pg_prepared_xacts')
    return {
      bank,
      balances: new Map(accounts.rows.map(({ id, cents }) => [id, Number(cents)])),
      movements: entries.rows.map(({ transfer, account, cents }) => ({ transfer, account, cents: Number(cents) })),
      receipts: receipts.rows,
      waiting: calls.rows.map(({ key }) => key),
      ended: rows.rows,
      prepared: held.rows.map(({ gid }) =>
        gid
          .split('_')
          .slice(2, 2 + idParts)
          .join('_'),
      ),
      locked: lockedOf(accounts.rows, free.rows),
    }
  } finally {
    await client.end()
  }
}

/** Reads a MySQL or MariaDB database with plain SQL. No bank there takes deferred calls. */
export async function readMysql(bank: string, url: string): Promise<Books> {
  const client = await createConnection(url)
  const rows = async <T>(text: string): Promise<readonly T[]> => (await client.query<(T & RowDataPacket)[]>(text))[0]
  try {
    const accounts = await rows<{ id: number; cents: number }>('select id, cents from account')
    const held = await rows<{ data: string | Buffer }>('xa recover')
    return {
      bank,
      balances: new Map(accounts.map(({ id, cents }) => [id, cents])),
      movements: await rows<Movement>('select transfer, account, cents from entry'),
      receipts: [],
      waiting: [],
      ended: await rows<{ id: string; state: string }>('select id, state from verdict_branch'),
      prepared: held.map(({ data }) => String(data)),
      locked: lockedOf(accounts, await rows<{ id: number }>(freeAccounts)),
    }
  } finally {
    await client.end()
  }
}

function lockedOf(all: readonly { readonly id: number }[], free: readonly { readonly id: number }[]): number[] {
  const found = new Set(free.map(({ id }) => id))
  return all.map(({ id }) => id).filter((id) => !found.has(id))
}

/**
 * Reads an LMDB folder. The first letter of a key is its kind: `d` user data, `p` a prepared branch, `e` an ended
 * branch, `c` a deferred call.
 */
export async function readStore(bank: string, path: string, accounts: number, openingCents: number): Promise<Books> {
  const store = open<Buffer, Buffer>(path, {
    readOnly: true,
    noSubdir: false,
    encoding: 'binary',
    keyEncoding: 'binary',
  })
  // An account is there once it was changed.
  const balances = new Map(Array.from({ length: accounts }, (_, account) => [account, openingCents]))
  const movements: Movement[] = []
  const receipts: Receipt[] = []
  const waiting: string[] = []
  const ended: { id: string; state: string }[] = []
  const prepared: string[] = []
  for (const { key, value } of store.getRange({})) {
    const text = Buffer.from(key).toString('utf8')
    const [space, name, second] = [text[0], ...text.slice(1).split('/')]
    if (space === 'p') prepared.push(text.slice(1))
    if (space === 'c') waiting.push(text.slice(1))
    if (space === 'e') ended.push({ id: text.slice(1), state: (unpack(value) as { state: string }).state })
    if (space !== 'd') continue
    const [, , account] = text.slice(1).split('/')
    if (name === 'account') balances.set(Number(second), Number(unpack(value)))
    if (name === 'receipt')
      receipts.push(...(unpack(value) as string[]).map((key) => ({ transfer: second ?? '', key })))
    if (name === 'entry')
      movements.push({ transfer: second ?? '', account: Number(account), cents: Number(unpack(value)) })
  }
  await store.close()
  return { bank, balances, movements, receipts, waiting, ended, prepared, locked: [] }
}

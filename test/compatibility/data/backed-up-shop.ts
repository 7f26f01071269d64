// The system whose backup is recorded. `orders` has its own database, `payments` shares one with `ledger`, and `stock`
// uses LMDB.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type Contract, connect, type Verdict } from '@verdict/client'
import { type LmdbResource, type LmdbSession, lmdb } from '@verdict/lmdb'
import { defineParticipant } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { startNats } from '../../../infra/servers/nats.ts'
import { type PostgresServer, postgresPrograms, startPostgres } from '../../../infra/servers/postgres.ts'
import { replicaProcess } from '../../../infra/servers/verdict.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'

/** The database of each participant that uses PostgreSQL. */
export const databases = { orders: 'orders', payments: 'payments', ledger: 'payments' } as const

/** The flags of a command that records who ran it. */
export const confirmed: readonly string[] = ['--by', 'alice', '--because', 'of a test', '--yes']

/** What was in the system when it was backed up. */
export interface RecordedShop {
  /** The numbers that all four services had stored. */
  readonly transfers: readonly number[]
  /** The kept id of the first transfer. */
  readonly id: string
  /** The transfer whose deferred call was waiting in `orders`. */
  readonly unmailed: number
  /** The value of the setting `rate`. */
  readonly rate: number
  /** A service that was marked as retired. */
  readonly retired: string
}

type Books = Contract<{
  add(transfer: number): Promise<void>
  mail(transfer: number): Promise<void>
}>

/** The servers and processes of the system. Each method starts a part of it, and disposal stops them all. */
export class Shop {
  /** The folder with the group's manifest and store. */
  readonly groupFolder: string
  readonly stockFolder: string
  readonly #running = new AsyncDisposableStack()
  readonly #postgres: PostgresServer
  readonly #servers: string

  private constructor(folder: string, server: PostgresServer, servers: string) {
    this.groupFolder = join(folder, 'group')
    this.stockFolder = join(folder, 'stock')
    this.#postgres = server
    this.#servers = servers
  }

  /** Starts NATS and an empty PostgreSQL server. */
  static async start(folder: string): Promise<Shop> {
    await using starting = new AsyncDisposableStack()
    const shop = new Shop(folder, starting.use(await startPostgres()), starting.use(await startNats()).url)
    shop.#running.use(starting.move())
    return shop
  }

  database(name: string): { readonly url: string } {
    return { url: this.#postgres.url.replace(/postgres$/, name) }
  }

  /** Runs a command of `verdict` that must succeed, and returns its JSON output. */
  async command<T>(...args: string[]): Promise<T> {
    const { code, out, err } = await verdictUnder(this.#environment(), ...args, '--json')
    assert.equal(code, 0, `verdict ${args.join(' ')}: ${err}`)
    return JSON.parse(out) as T
  }

  async startReplica(): Promise<void> {
    const replica = replicaProcess({ ...this.#environment(), VERDICT_REPLICA: 'n1' })
    this.#running.defer(() => replica.kill())
    await replica.start()
  }

  /** Serves the four participants, and returns a client and the store of `stock`. */
  async startServices(): Promise<{ readonly verdict: Verdict; readonly stock: LmdbResource }> {
    const servers = this.#servers
    for (const [name, database] of Object.entries(databases)) {
      const insertInto = (table: string) => async (transfer: number, session: PostgresSession) => {
        await session.sql.query(`insert into ${table} values ($1)`, [transfer])
      }
      const resource = postgres({ connectionString: this.database(database).url })
      const operations = { add: insertInto(name), mail: insertInto('mailed') }
      this.#running.use(await defineParticipant({ name, resource, callers: ['shop'], operations }).serve({ servers }))
    }
    const stock = lmdb({ path: this.stockFolder, durability: 'weak' })
    const operations = {
      add: (transfer: number, { store }: LmdbSession) => store.put(`transfer/${transfer}`, transfer),
      backup: (folder: string, { store }: LmdbSession) => stock.backup(store, folder),
    }
    this.#running.use(
      await defineParticipant({ name: 'stock', resource: stock, callers: ['shop'], operations }).serve({ servers }),
    )
    return { verdict: this.#running.use(await connect({ servers, owner: 'shop' })), stock }
  }

  /** Starts a participant and stops it again, so that the group knows a service that is not running. */
  async serveBriefly(name: string): Promise<void> {
    const resource = lmdb({ path: `${this.stockFolder}-${name}`, durability: 'weak' })
    const serving = await defineParticipant({ name, resource }).serve({ servers: this.#servers })
    await serving.stop()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#running.disposeAsync()
  }

  #environment(): Record<string, string> {
    return {
      PATH: postgresPrograms(),
      VERDICT_NATS_URL: this.#servers,
      VERDICT_DATA_FOLDER: join(this.groupFolder, 'n1'),
      VERDICT_GROUP_FILE: join(this.groupFolder, 'manifest.json'),
      ORDERS_DATABASE_URL: this.database('orders').url,
      PAYMENTS_DATABASE_URL: this.database('payments').url,
    }
  }
}

/** Stores a number in all four services, and returns the transaction's id. */
export async function transfer(verdict: Verdict, number: number): Promise<string> {
  const id = verdict.newId()
  await verdict.transaction(
    (tx) => Promise.all([...Object.keys(databases), 'stock'].map((name) => tx.on<Books>(name).add(number))),
    { id, budgetMs: 60_000 },
  )
  return id
}

/** Defers a call of `orders` for a day. */
export async function mailTomorrow(verdict: Verdict, number: number): Promise<void> {
  await verdict.transaction(async (tx) => tx.after<Books>('orders', { delayMs: 86_400_000 }).mail(number))
}

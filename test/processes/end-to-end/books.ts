import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import { expect, vi } from 'vitest'
import { type AuditReport, runAudit } from '../../../infra/demo/audit.ts'
import { auditArguments } from '../../../infra/demo/audit-arguments.ts'
import { readInventory } from '../../../infra/demo/audit-inventory.ts'
import type { Ledger } from '../../../infra/demo/ledger.ts'
import type { PostgresServer } from '../../../infra/servers/postgres.ts'
import type { Shop } from '../../../infra/shop/shop.ts'

const audit = join(import.meta.dirname, '..', '..', '..', 'infra', 'demo', 'audit.ts')
/**
 * Every transaction ends within this time after the last fault. It is longer than the longest pause between two
 * inquiries.
 */
const endTimeoutMs = 20_000

export const everyStore = ['inventory', 'orders', 'payments'] as const

/** What the three stores of a shop hold. */
export class Books {
  readonly #shop: Shop
  readonly #orders: pg.Pool
  readonly #payments: pg.Pool

  constructor(shop: Shop) {
    this.#shop = shop
    this.#orders = poolOf(shop.ordersDatabase)
    this.#payments = poolOf(shop.paymentsDatabase)
  }

  /** The stores that hold an order. */
  async storesWith(orderId: string): Promise<string[]> {
    const [orders, payments] = await Promise.all([
      query(this.#orders, 'select 1 from placed_order where id = $1', [orderId]),
      query(this.#payments, 'select 1 from payment where order_id = $1', [orderId]),
    ])
    return [
      ...(this.#inventory().reservations.has(orderId) ? ['inventory'] : []),
      ...(orders.length > 0 ? ['orders'] : []),
      ...(payments.length > 0 ? ['payments'] : []),
    ]
  }

  async balance(customer: string): Promise<number> {
    const [row] = await query(this.#payments, 'select cents from account where id = $1', [customer])
    return Number(row?.['cents'])
  }

  /** The prepared branches of each store. */
  async prepared(): Promise<{ payments: string[]; orders: string[]; inventory: readonly string[] }> {
    return {
      payments: await gids(this.#payments),
      orders: await gids(this.#orders),
      inventory: this.#inventory().prepared,
    }
  }

  /**
   * Waits until no branch is prepared in any store, no transaction of the test is open, and the leader awaits no
   * branch.
   */
  async closed(): Promise<void> {
    const look = async (): Promise<void> => {
      const leader = await this.#shop.leader()
      const open = `select query from pg_stat_activity where state like 'idle in transaction%'`
      expect(leader).toMatchObject({ unsettled: 0 }) // checked first, because it is the cheapest query
      expect({
        ...(await this.prepared()),
        open: [...(await query(this.#payments, open)), ...(await query(this.#orders, open))],
      }).toEqual({ payments: [], orders: [], inventory: [], open: [] })
    }
    await vi.waitFor(look, { timeout: endTimeoutMs, interval: 50 })
  }

  /** Runs the independent audit in this process. It compares the stores with the outcomes that customers received. */
  async audit(ledger: Ledger): Promise<AuditReport> {
    return await runAudit(this.#auditArguments(ledger))
  }

  /** Runs the independent audit as a program, as the demo does. */
  async auditAsProgram(ledger: Ledger): Promise<AuditReport> {
    try {
      const { stdout } = await promisify(execFile)(process.execPath, [audit, ...this.#auditArguments(ledger)])
      return { code: 0, text: stdout }
    } catch (error) {
      const { code, stdout, stderr } = error as { code: number; stdout: string; stderr: string }
      return { code, text: stdout + stderr }
    }
  }

  #auditArguments(ledger: Ledger): string[] {
    const file = join(this.#shop.folder, 'ledger.jsonl')
    ledger.writeTo(file)
    return auditArguments(this.#shop, file)
  }

  #inventory(): ReturnType<typeof readInventory> {
    return readInventory(join(this.#shop.folder, 'inventory'))
  }
}

/** Keeps one connection open, because a new connection costs the server more than all of these queries. */
function poolOf({ url }: PostgresServer): pg.Pool {
  const pool = new pg.Pool({ connectionString: url, max: 1, allowExitOnIdle: true })
  pool.on('error', () => {}) // the server was killed, and the next query connects again
  return pool
}

async function query(database: pg.Pool, text: string, values: unknown[] = []): Promise<Record<string, unknown>[]> {
  return (await database.query<Record<string, unknown>>(text, values)).rows
}

async function gids(database: pg.Pool): Promise<string[]> {
  return (await query(database, 'select gid from pg_prepared_xacts')).map(({ gid }) => String(gid))
}

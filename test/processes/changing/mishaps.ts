import { connect } from '@verdict/client'
import { expect } from 'vitest'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { nodeCommand, Process } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { until } from '../../../infra/servers/until.ts'
import type { Bank } from '../end-to-end/rolling/bank.ts'
import { tables } from './tables.ts'

const names = ['east', 'west'] as const
type Name = (typeof names)[number]

/** The system on which a procedure is carried out. */
export interface Site {
  readonly folder: string
  /** Returns the value of `VERDICT_NATS_URL` for a service. */
  addressFor(name: string): Promise<string>
  /** Returns the output of `verdict status`. */
  status(): Promise<string>
}

/**
 * Two further services, with a transfer that its client knows as committed. While a procedure runs, `east` is down with
 * its branch prepared, and `west`, which has committed, runs without its database.
 */
export class Mishaps implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack()
  readonly #site: Site
  readonly #server: PostgresServer
  readonly #services = new Map<Name, Process>()

  private constructor(site: Site, server: PostgresServer) {
    this.#site = site
    this.#server = this.#stack.use(server)
  }

  /** @param before runs when the services have started, and nothing has gone wrong yet */
  static async begin(site: Site, before?: () => Promise<unknown>): Promise<Mishaps> {
    const mishaps = new Mishaps(site, await startPostgres({ settings: { shared_buffers: '16MB' } }))
    try {
      await mishaps.#begin(before)
      return mishaps
    } catch (error) {
      await mishaps[Symbol.asyncDispose]()
      throw error
    }
  }

  /** Starts a service, or restarts it with a new token. */
  async start(name: Name): Promise<void> {
    await this.#services.get(name)?.kill()
    const service = new Process({
      name,
      command: nodeCommand('test/processes/end-to-end/rolling/serve.ts'),
      environment: {
        VERDICT_NATS_URL: await this.#site.addressFor(name),
        BANK: name,
        DATABASE_URL: this.#at(name).url,
      },
      logFolder: this.#site.folder,
    })
    this.#stack.defer(() => service.kill())
    this.#services.set(name, service)
    await service.start()
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#services.values()].map((service) => service.kill()))
  }

  async startDatabase(): Promise<void> {
    await query(this.#server, 'alter database west allow_connections true')
  }

  /** Brings everything back. The transfer must then be in both databases, once. */
  async end(): Promise<void> {
    await this.startDatabase()
    await this.start('east')
    await this.expectTransfer()
  }

  async expectTransfer(): Promise<void> {
    const entries = (): Promise<unknown> =>
      Promise.all(names.map((name) => query(this.#at(name), 'select cents::int from entry')))
    await expect.poll(entries, { timeout: 60_000, interval: 250 }).toEqual([[{ cents: 1 }], [{ cents: -1 }]])
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync()
  }

  async #begin(before?: () => Promise<unknown>): Promise<void> {
    for (const name of names) {
      await query(this.#server, `create database ${name}`)
      await query(this.#at(name), tables)
    }
    await Promise.all(names.map((name) => this.start(name)))
    await before?.()
    await query(this.#at('west'), 'insert into closed default values')
    await using client = await connect({ servers: await this.#site.addressFor('teller'), owner: 'teller' })
    const transfer = client.transaction(
      async (tx) => {
        await tx.on<Bank>('east').move({ transfer: 'mishap', account: 0, cents: 1 })
        await tx.on<Bank>('west').move({ transfer: 'mishap', account: 0, cents: -1 })
      },
      { budgetMs: 60_000, wait: 'decided' },
    )
    // The instance replies to this after it has sent its vote.
    await until(async () => /^east +\w+ +1 +\w+ +\d+ +1 /m.test(await this.#site.status()))
    await this.#services.get('east')?.kill()
    await query(this.#at('west'), 'delete from closed')
    await transfer
    await until(async () => (await query(this.#at('west'), 'select from entry')).length === 1)
    await query(this.#server, 'alter database west allow_connections false')
    await query(this.#server, `select pg_terminate_backend(pid) from pg_stat_activity where datname = 'west'`)
  }

  #at(name: Name): { readonly url: string } {
    return { url: this.#server.url.replace(/postgres$/, name) }
  }
}

import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import type { Cluster } from '../../../infra/servers/cluster.ts'
import { Fixture, startDatabases } from '../../../infra/servers/fixture.ts'
import { nodeCommand, type Process } from '../../../infra/servers/process.ts'
import { until } from '../../../infra/servers/until.ts'

const banks = ['north', 'south'] as const
const kinds = ['http', 'operation', 'one-shot'] as const

/** The entries have no unique key, so that a duplicate write is visible. */
const schema = `
  create table entry (transfer text not null, cents integer not null);
  create table account (name text primary key, cents integer not null);
  insert into account select unnest('{${kinds.join()}}'::text[]), 0`

/** The pause of a caller between two transfers. */
const pauseMs = 150

/** The load ends by itself after this many transfers. */
const maxTransfers = 10_000

interface Result {
  readonly transfer: string
  readonly kind: string
  readonly code: string
  readonly message?: string
}

/** Two services on PostgreSQL, and one caller for each kind of transaction, which moves cents from one to the other. */
export class Banks extends Fixture implements AsyncDisposable {
  readonly #results: Result[] = []
  #services: readonly Process[] = []
  #northPort = 0
  #callers: readonly Promise<void>[] = []
  #isLoaded = true
  #begun = 0

  /** Creates the databases. The services start with `deploy`. */
  static async create(cluster: Cluster): Promise<Banks> {
    const end = new AsyncDisposableStack()
    return new Banks(end, cluster, await startDatabases(end, banks, { schema }))
  }

  /** Starts an instance of each service with a new token, directs the load to them, and stops the earlier instances. */
  async deploy(): Promise<void> {
    const earlier = this.#services
    const south = await this.#start('south', {})
    const north = await this.#start('north', { SOUTH_URL: `http://127.0.0.1:${south.port}` })
    this.#northPort = north.port
    if (earlier.length === 0) this.#callers = kinds.map((kind) => this.#call(kind))
    await this.commitsContinue()
    for (const service of earlier.toReversed()) await service.terminate()
    this.#services = [south, north]
  }

  /** Waits until transfers of every kind have committed that began after this call. */
  async commitsContinue(): Promise<void> {
    const begun = this.#begun
    const hasCommitted = (kind: string): boolean =>
      this.#results.filter((each) => each.kind === kind && each.code === 'committed' && Number(each.transfer) > begun)
        .length >= 2
    await until(() => kinds.every(hasCommitted), 60_000).catch((cause: unknown) => {
      throw new Error(`Commits have stopped: ${JSON.stringify(this.#results.slice(-6))}\n${this.cluster.logs}`, {
        cause,
      })
    })
  }

  /** Returns the transfers that have failed during `work`, or while commits resumed after it. */
  async failuresDuring(work: () => Promise<void>): Promise<readonly Result[]> {
    await this.commitsContinue()
    const from = this.#results.length
    await work()
    await this.commitsContinue()
    return this.#results.slice(from).filter(({ code }) => code !== 'committed')
  }

  /** Pauses the load, and runs `meanwhile` when no branch is prepared. */
  async whileSettled(meanwhile: () => Promise<void>): Promise<void> {
    await this.#stopLoad()
    await until(async () => (await this.database('north').prepared()).length === 0)
    await meanwhile()
    this.#isLoaded = true
    if (this.#services.length > 0) this.#callers = kinds.map((kind) => this.#call(kind))
  }

  /** Stops the services until the next `deploy`. */
  async stop(): Promise<void> {
    await Promise.all(this.#services.map((service) => service.kill()))
    this.#services = []
  }

  /** Ends the load, and compares both databases with each other and with the outcomes that the callers received. */
  async expectBalancedBooks(): Promise<void> {
    await this.#stopLoad()
    await until(async () => (await this.database('north').prepared()).length === 0, 60_000)
    const transfersOf = async (bank: string): Promise<string[]> =>
      (await this.database(bank).query('select transfer from entry order by transfer::integer')).map((row) =>
        String(row['transfer']),
      )
    const booked = await transfersOf('north')
    expect(await transfersOf('south')).toEqual(booked)
    const committed = this.#results
      .filter(({ code, transfer }) => code === 'committed' || (code === 'in-doubt' && booked.includes(transfer)))
      .map(({ transfer }) => transfer)
    expect(booked).toEqual(committed.toSorted((one, other) => Number(one) - Number(other)))
    const sums = banks.map((bank) => this.database(bank).query('select sum(cents)::integer from account'))
    expect((await Promise.all(sums)).flat()).toEqual([{ sum: -booked.length }, { sum: booked.length }])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isLoaded = false
    await Promise.all(this.#services.map((service) => service.kill()))
    await Promise.allSettled(this.#callers)
    await this.end.disposeAsync()
  }

  async #stopLoad(): Promise<void> {
    this.#isLoaded = false
    await Promise.all(this.#callers)
  }

  async #start(bank: string, settings: Readonly<Record<string, string>>): Promise<Process> {
    const service = await this.createInstance(bank, {
      command: nodeCommand('test/processes/server/fleet-bank.ts'),
      environment: { BANK: bank, VERDICT_NATS_URL: await this.cluster.addressFor(bank), ...settings },
      logFolder: this.cluster.folder,
    })
    this.#services = [...this.#services, service]
    await service.start()
    return service
  }

  async #call(kind: string): Promise<void> {
    while (this.#isLoaded && this.#begun < maxTransfers) {
      this.#begun += 1
      const transfer = String(this.#begun)
      const result = await fetch(`http://127.0.0.1:${this.#northPort}/transfers/${kind}/${transfer}`, {
        method: 'POST',
      })
        .then((response) => response.json() as Promise<Pick<Result, 'code' | 'message'>>)
        .catch((error: unknown) => ({ code: 'in-doubt', message: String(error) }))
      this.#results.push({ transfer, kind, ...result })
      await sleep(pauseMs)
    }
  }
}

import { setTimeout as sleep } from 'node:timers/promises'
import { parseId } from '@verdict/protocol'
import { connect, defineParticipant, type Resource } from 'verdict'
import { type MemoryResource, memoryDatabase, memoryResource } from 'verdict/testing'
import { expect } from 'vitest'
import type { Cluster } from '../../../infra/servers/cluster.ts'
import { until } from '../../../infra/servers/until.ts'

const pauseMs = 500

type Session = MemoryResource extends Resource<infer Own> ? Own : never

const defineLedger = (name: string, resource: Resource<Session>) =>
  defineParticipant({ name, resource, operations: { add: (cents: number, { table }) => table.add('cents', cents) } })

type Ledger = ReturnType<typeof defineLedger>

/** Two services in this process, whose databases are in memory and outlive them. */
export class Ledgers implements AsyncDisposable {
  readonly #north = memoryDatabase({ cents: 0 })
  readonly #south = memoryDatabase({ cents: 0 })
  #running = new AsyncDisposableStack()
  #client: Awaited<ReturnType<typeof connect>> | undefined
  #isSouthStuck = false
  #epoch = 0
  #urls: readonly [north: string, south: string] = ['', '']

  static async start(cluster: Cluster): Promise<Ledgers> {
    const ledgers = new Ledgers()
    await ledgers.serve(...(await Promise.all([cluster.addressFor('north'), cluster.addressFor('south')])))
    return ledgers
  }

  /** Starts both services, by default with the addresses that they had before. */
  async serve(northUrl = this.#urls[0], southUrl = this.#urls[1]): Promise<void> {
    this.#urls = [northUrl, southUrl]
    const south = memoryResource(this.#south)
    const finish = south.finish.bind(south)
    south.finish = (...args) => (this.#isSouthStuck ? Promise.resolve('busy') : finish(...args))
    const options = { onEvent() {} }
    this.#running.use(await defineLedger('north', memoryResource(this.#north)).serve({ ...options, servers: northUrl }))
    this.#running.use(await defineLedger('south', south).serve({ ...options, servers: southUrl }))
  }

  /**
   * Moves one cent from north to south. It retries an attempt that has certainly failed, because the servers may have
   * just started.
   */
  async transfer(): Promise<void> {
    this.#client ??= this.#running.use(await connect({ owner: 'north', servers: this.#urls[0] }))
    const client = this.#client
    let lastError: unknown
    const attempt = (): Promise<boolean> =>
      client
        .transaction(async (tx) => {
          this.#epoch = parseId(tx.id).epoch
          await tx.on<Ledger>('north').add(-1)
          await tx.on<Ledger>('south').add(1)
        })
        .then(Boolean, (error: { readonly code?: string }) => {
          lastError = error
          if (error.code === 'in-doubt') throw error
          return false
        })
    await until(attempt, 60_000).catch(() => Promise.reject(lastError))
  }

  /**
   * Transfers until the group has reached this epoch, which only advances while there is work. Returns the number of
   * transfers.
   */
  async transferUntilEpoch(epoch: number): Promise<number> {
    let count = 0
    await until(async () => {
      await sleep(pauseMs)
      await this.transfer()
      count += 1
      return this.#epoch >= epoch
    }, 60_000)
    return count
  }

  /**
   * Commits a transfer whose branch at south stays prepared, and stops the services. After `serve`, south has to ask
   * the group for the outcome.
   */
  async transferHalfway(): Promise<void> {
    await until(() => this.#south.prepared().length === 0)
    this.#isSouthStuck = true
    await this.transfer()
    await until(() => this.#north.prepared().length === 0)
    await this.stop()
    this.#isSouthStuck = false
    expect(this.#south.prepared()).toHaveLength(1)
  }

  /** Waits until nothing is prepared, and expects that this many transfers are in both databases. */
  async expectTransfers(count: number): Promise<void> {
    await until(() => this.#north.prepared().length + this.#south.prepared().length === 0, 90_000)
    expect([this.#north.value('cents'), this.#south.value('cents')]).toEqual([-count, count])
  }

  async stop(): Promise<void> {
    await this.#running.disposeAsync()
    this.#running = new AsyncDisposableStack()
    this.#client = undefined
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }
}

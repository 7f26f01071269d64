import { setTimeout as pause } from 'node:timers/promises'
import { connect, type Verdict } from '@verdict/client'
import { defineParticipant, operation, type Serving } from '@verdict/participant'
import { memoryResource, type SimulatedSession } from '@verdict/testing'
import { z } from 'zod'

const opening = 1_000_000

/** Each has an account at both banks, so that none waits for another one's lock. */
const customers = ['ann', 'ben', 'cem', 'dia'] as const

/**
 * A customer's pause between two transfers. It saves processor time while a test waits for an election or a new
 * process.
 */
const defaultPauseMs = 120

const deposit = operation({
  input: z.object({ customer: z.string(), cents: z.number().int() }),
  run: ({ customer, cents }: { customer: string; cents: number }, { table }: SimulatedSession) =>
    table.add(customer, cents, { min: 0 }),
})
const accounts = Object.fromEntries(customers.map((customer) => [customer, opening]))
const bank = (name: string) => defineParticipant({ name, resource: memoryResource(accounts), operations: { deposit } })
type Bank = ReturnType<typeof bank>
const banks = ['alice', 'bob'] as const

interface ConnectionOptions {
  readonly servers: string
  readonly namespace: string
}

/** Customers who send money from one bank to another all the time, and two banks. */
export class Load implements AsyncDisposable {
  committed = 0
  /** Whatever became of a transfer but that it was committed. */
  readonly failures: unknown[] = []
  readonly #client: Verdict
  readonly #banks: readonly Serving[]
  readonly #customers: readonly Promise<void>[]
  #stopping = false

  static async start(connection: ConnectionOptions, pauseMs = defaultPauseMs): Promise<Load> {
    const serving = await Promise.all(banks.map((name) => bank(name).serve(connection)))
    return new Load(await connect({ ...connection, owner: 'customers' }), serving, pauseMs)
  }

  private constructor(client: Verdict, banks: readonly Serving[], pauseMs: number) {
    this.#client = client
    this.#banks = banks
    this.#customers = customers.map((customer) => this.#transfer(customer, pauseMs))
  }

  /** Waits until the customers have completed their transfers. */
  async stop(): Promise<void> {
    this.#stopping = true
    await Promise.all(this.#customers)
  }

  /** How much more is in the banks than at first. */
  async gain(): Promise<number> {
    const { value } = await this.#client.transaction(async (tx) => {
      let sum = 0
      for (const customer of customers) {
        for (const name of banks) sum += (await tx.on<Bank>(name).deposit({ customer, cents: 0 })) - opening
      }
      return sum
    })
    return value
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
    await this.#client.close()
    await Promise.all(this.#banks.map((serving) => serving.stop()))
  }

  async #transfer(customer: string, pauseMs: number): Promise<void> {
    while (!this.#stopping) {
      try {
        await this.#client.transaction(async (tx) => {
          await tx.on<Bank>('alice').deposit({ customer, cents: -1 })
          await tx.on<Bank>('bob').deposit({ customer, cents: 1 })
        })
        this.committed += 1
        await pause(pauseMs)
      } catch (error) {
        this.failures.push(error)
      }
    }
  }
}

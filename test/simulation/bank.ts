import { AsyncLocalStorage } from 'node:async_hooks'
import {
  type DeferredCallContext,
  type DeferringContext,
  defineParticipant,
  operation,
  ParticipantError,
  type ParticipantEvent,
  type ParticipantSettings,
  type Resource,
  refuse,
  type ServeOptions,
  type Serving,
} from '@verdict/participant'
import { encodePayload, type OperationContract, participantName, type TransactionId } from '@verdict/protocol'
import type { SeededRandom, SimulatedProcess, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import { SimulatedDatabase, type SimulatedSession, SimulatedSqlError } from '@verdict/testing'
import { z } from 'zod'
import { crashingResource } from './crashing-resource.ts'
import { defineFaultyOperations, Outage } from './faulty-operations.ts'
import { Mutex } from './mutex.ts'
import { type JobStep, observeHandlers, observeStore } from './observed-jobs.ts'
import { resourceFactory } from './statement-hooks.ts'

/**
 * Accounts of each bank, and the first balance of each. Both are small, so that transactions conflict and are refused.
 */
export const accounts = ['a1', 'a2', 'a3', 'a4'] as const
export const openingBalance = 100

/** How often a bank refuses a deferred call that has an undo. Another try may be accepted. */
const refusedShare = 0.4

const move = operation({
  input: z.object({ account: z.string(), amount: z.number() }),
  async run({ account, amount }, { table }: SimulatedSession) {
    const balance = await table.get(account)
    if (Number(balance) + amount < 0) throw refuse('insufficient-funds', `${account} has ${balance}.`)
    return await table.add(account, amount, { min: 0 })
  },
})

/**
 * Makes the same move in two parts without an `await`: it returns first, while the parts hold the mutex of the process.
 * If a client gets `committed`, both parts must be in the database.
 */
const moveUnseen = (mutex: Mutex) =>
  operation({
    input: z.object({ account: z.string(), amount: z.number() }),
    async run({ account, amount }, { table }: SimulatedSession) {
      const half = Math.trunc(amount / 2)
      const unlock = await mutex.lock()
      const parts = async (): Promise<void> => {
        for (const part of [half, amount - half]) await table.add(account, part, { min: 0 })
      }
      void parts().then(unlock, unlock)
      return Number(await table.peek(account))
    },
  })

/** Notifies listeners, and writes nothing. */
const announce = operation({
  input: z.object({ text: z.string() }),
  async run({ text }, { table }: SimulatedSession) {
    await table.notify(text)
    return text
  },
})

/** Moves half of the difference from `rich` to `poor`. If `rich` has no more than `poor`, it only reads. */
const level = operation({
  input: z.object({ rich: z.string(), poor: z.string() }),
  async run({ rich, poor }, { table }: SimulatedSession) {
    const moved = Math.floor((Number(await table.get(rich)) - Number(await table.get(poor))) / 2)
    if (moved <= 0) return 0
    await table.add(rich, -moved, { min: 0 })
    await table.add(poor, moved)
    return moved
  },
})

/** Reads without a lock, and is declared read-only: a one-shot transaction of these leaves no row. */
const sum = operation({
  input: z.object({}),
  readOnly: true,
  async run(_input, { table }: SimulatedSession) {
    let total = 0
    for (const account of accounts) total += Number(await table.peek(account))
    return total
  },
})

const read = operation({
  input: z.object({}),
  async run(_input, { table }: SimulatedSession) {
    let total = 0
    for (const account of accounts) total += Number(await table.get(account))
    return total
  },
})

/** How a deferred call ended in a database. */
type CallEnd = 'made' | 'undone'

/** One deferred call of a transaction, as its client numbers it. */
export interface NumberedCall {
  readonly n: number
  /** The bank that makes it. */
  readonly to: string
  /** The bank that undoes it, if it may be refused. */
  readonly undoneAt?: string
}

/**
 * The key under which a bank counts how often a deferred call ended like this. Its tries, and its undo, have the same
 * number.
 */
function countKey(end: CallEnd, id: string, n: number): string {
  return `${end} ${id} ${n}`
}

/** The deferred call that a key of the table counts: none, or one. */
export function countedCall(
  key: string,
): readonly { readonly end: CallEnd; readonly id: TransactionId; readonly n: number }[] {
  const [end, id, n] = key.split(' ')
  return end === 'made' || end === 'undone' ? [{ end, id: id as TransactionId, n: Number(n) }] : []
}

/** Counts how often a deferred call, or an undo, took effect. */
export const counting = (end: CallEnd, isRefused: () => boolean = () => false) =>
  operation({
    input: z.object({ n: z.number() }),
    async run({ n }, { table, id }: SimulatedSession & DeferredCallContext) {
      if (isRefused()) throw refuse('declined')
      await table.add(countKey(end, id, n), 1)
    },
  })

/** What one bank knows of another. */
interface CountingBank {
  readonly name: string
  readonly operations: Readonly<Record<'count' | 'charge', OperationContract<{ readonly n: number }, void>>>
}

/** Defers calls to several banks. The database of this one keeps them, and passes them on. */
const defer = operation({
  input: z.object({
    calls: z.array(z.object({ n: z.number(), to: z.string(), undoneAt: z.exactOptional(z.string()) })),
  }),
  run({ calls }, { after }: SimulatedSession & DeferringContext) {
    for (const { n, to, undoneAt } of calls) {
      if (undoneAt === undefined) after<CountingBank>(to).count({ n })
      else {
        const undo = { name: 'release', args: encodePayload({ n }, 'An undo') }
        after<CountingBank>(to, { otherwise: { participant: participantName(undoneAt), operation: undo } }).charge({
          n,
        })
      }
    }
  },
})

/** Async context of the HTTP request that a service handles. */
export const customer = new AsyncLocalStorage<string>()

/** Whether the database refused to end a branch because another role has prepared it. */
export function isDenied(error: unknown): boolean {
  return error instanceof SimulatedSqlError && error.code === '42501'
}

/** Receives the events of all instances of a bank. */
type EventListener = (instance: SimulatedProcess, event: ParticipantEvent) => void

/** Receives the steps of the jobs of all instances of a bank. */
type JobListener = (instance: SimulatedProcess, step: JobStep) => void

/** What the operations of one instance use. */
interface Surroundings {
  readonly mutex: Mutex
  readonly random: SeededRandom
  readonly outage: Outage
  readonly observe: (step: JobStep) => void
}

function defineBank(
  name: string,
  resource: Resource<SimulatedSession>,
  { mutex, random, outage, observe }: Surroundings,
) {
  const charge = counting('made', () => random.chance(refusedShare))
  const deferred = { count: counting('made'), charge, release: counting('undone'), defer }
  const calls = observeHandlers({ ...deferred, ...defineFaultyOperations(outage) }, observe)
  const operations = { move, moveUnseen: moveUnseen(mutex), announce, level, read, sum, ...calls }
  return defineParticipant({ name, resource, operations, outbox: { hangToo: { concurrency: 4, budgetMs: 3_000 } } })
}

export type BankContract = ReturnType<typeof defineBank>

/**
 * Serves an instance of the named bank with other operations than the usual ones. If it rejects, it is called again.
 */
export type CustomService = (
  name: string,
  resource: Resource<SimulatedSession>,
  options: ServeOptions & { readonly world: SimulatedWorld },
) => Promise<Serving>

/** Services that replace the usual ones. */
export interface CustomServices {
  readonly serve: CustomService
  /**
   * Whether their resources report lock waits. The reads would change the history of every seed of the other workloads.
   */
  readonly reportsLockWaits?: boolean
}

/** One participant of the simulation: a database, and several instances that share it. */
export class Bank {
  readonly name: string
  readonly database: SimulatedDatabase
  readonly instances: readonly SimulatedProcess[]
  /** Decides whether an instance dies at a step of its store. */
  diesAtStore: () => boolean = () => false
  /** Decides whether the outcome of a branch is still kept from the database. */
  isLate: (id: TransactionId) => boolean = () => false
  readonly outage = new Outage()
  readonly #databaseClock: SimulatedWorld['clock']
  readonly #jobListeners: JobListener[] = []
  readonly #settings: Partial<ParticipantSettings>
  readonly #listeners: EventListener[] = []
  /** The running participant of each instance, by the instance's name. */
  readonly #serving = new Map<string, Serving>()
  /** The mutex of each instance's operations, by the instance's name. */
  readonly #mutexes = new Map<string, Mutex>()
  readonly #logins: number
  readonly #hasHooks: boolean
  readonly #custom: CustomServices | undefined
  #isAway = false

  constructor(
    simulation: Simulation,
    name: string,
    { instances, logins, hooks = 0 }: { readonly instances: number; readonly logins: number; readonly hooks?: number },
    settings: Partial<ParticipantSettings>,
    custom?: CustomServices,
  ) {
    this.#custom = custom
    this.name = name
    this.#settings = { callerGoneMs: 2_000, ...settings } // as under startService
    this.#logins = logins
    this.#hasHooks = hooks > 0
    // The database has its own clock and random numbers, and outlives every instance.
    const machine = simulation.process(`database-${name}`)
    machine.start()
    const { clock, random } = machine.world
    this.#databaseClock = clock
    const values = Object.fromEntries(accounts.map((account) => [account, openingBalance]))
    const identity = logins === 0 && !custom?.reportsLockWaits ? {} : { identity: { place: name, text: name } }
    this.database = new SimulatedDatabase({ clock, random, values, ...identity })
    this.instances = Array.from({ length: instances }, (_, index) =>
      simulation.process(`${name}-${index + 1}`, (world) => this.#serve(world)),
    )
  }

  /** Kills an instance's process, which breaks its database connections. */
  crash(instance: SimulatedProcess): void {
    instance.crash()
    this.database.disconnect(instance.name)
    this.#serving.delete(instance.name)
  }

  /** Shuts an instance down gracefully, as for a new version, and then starts it again. */
  async renew(instance: SimulatedProcess): Promise<void> {
    const { incarnation } = instance
    await this.#serving.get(instance.name)?.stop()
    if (instance.incarnation !== incarnation || !instance.running) return
    this.crash(instance)
    if (!this.#isAway) instance.start()
  }

  /** Whether all instances are down, and stay down until `comeBack()`. */
  get isAway(): boolean {
    return this.#isAway
  }

  /** Stops all instances until `comeBack()`. */
  leave(): void {
    this.#isAway = true
    for (const instance of this.instances) this.crash(instance)
  }

  comeBack(): void {
    this.#isAway = false
    for (const instance of this.instances) if (!instance.running) instance.start()
  }

  onEvent(listener: EventListener): void {
    this.#listeners.push(listener)
  }

  onJobStep(listener: JobListener): void {
    this.#jobListeners.push(listener)
  }

  /** The time by the clock of the database. */
  get wallMs(): number {
    return this.#databaseClock.wallMs()
  }

  /** Instances whose mutex is locked. */
  blocked(): string[] {
    return this.instances
      .filter(({ name, running }) => running && this.#mutexes.get(name)?.isFree === false)
      .map(({ name }) => name)
  }

  /** Whether a prepared branch has deleted the row of this job. */
  isCallPrepared(key: string): boolean {
    return this.database.prepared().some(({ calls }) => calls?.keys().some((name) => name.endsWith(key)))
  }

  total(): number {
    return accounts.reduce((sum, account) => sum + Number(this.database.value(account)), 0)
  }

  async #serve(world: SimulatedWorld): Promise<void> {
    const instance = this.instances.find(({ name }) => name === world.name)
    if (instance === undefined) throw new Error(`${world.name} is no instance of ${this.name}.`)
    const mutex = new Mutex()
    this.#mutexes.set(world.name, mutex)
    const onEvent = (event: ParticipantEvent): void => {
      for (const listener of this.#listeners) listener(instance, event)
      // The instance has stopped itself: its process is restarted, as a supervisor would do.
      if (event.kind === 'failed' && event.error instanceof ParticipantError) void this.renew(instance)
    }
    const observe = (step: JobStep): void => {
      if (instance.incarnation === world.incarnation)
        for (const listener of this.#jobListeners) listener(instance, step)
    }
    const surroundings = { mutex, random: world.random, outage: this.outage, observe }
    const serve = async (): Promise<void> => {
      const resource = observeStore(this.#connect(instance, world), observe)
      const options = { world, settings: this.#settings, onEvent }
      if (this.#custom !== undefined) {
        this.#serving.set(world.name, await this.#custom.serve(this.name, resource, options))
        return
      }
      this.#serving.set(world.name, await defineBank(this.name, resource, surroundings).serve(options))
      // Another participant uses the same resource, which is refused.
      await defineParticipant({ name: `${this.name}-reports`, resource })
        .serve(options)
        .catch(() => undefined)
    }
    // If the database is down when an instance starts, the start is retried, as a supervisor would do.
    for (;;) {
      try {
        // The service starts while it handles its first request, as many do.
        await customer.run('the first customer', serve)
        return
      } catch {
        await new Promise<void>((resolve) => world.clock.after(100, resolve))
      }
    }
  }

  /**
   * The resource of an instance, which may crash at each step there. The instance logs in as a random one of several
   * roles.
   */
  #connect(
    instance: SimulatedProcess,
    { clock, random, name, incarnation }: SimulatedWorld,
  ): Resource<SimulatedSession> {
    const role = this.#logins === 0 ? {} : { role: `login ${random.integer(1, this.#logins)}` }
    const options = { clock, instance: name, reportsLockWaits: this.#custom?.reportsLockWaits === true, ...role }
    const resource = resourceFactory(this.#hasHooks)(this.database, options)
    const finish = resource.finish.bind(resource)
    resource.finish = (branch, ending) =>
      this.isLate(branch.id)
        ? new Promise<void>((resolve) => clock.after(50, resolve)).then(() => resource.finish(branch, ending))
        : finish(branch, ending)
    return crashingResource(resource, async () => {
      if (instance.incarnation !== incarnation || !this.diesAtStore()) return
      this.crash(instance)
      await new Promise<never>(() => {})
    })
  }
}

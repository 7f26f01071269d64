import { type Transaction, TransactionAborted } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { type SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import { SimulatedDatabase, type SimulatedSession } from '@verdict/testing'
import { Group } from '../attacks/group.ts'
import type { Reached } from '../coverage-report.ts'
import { crashingResource } from '../crashing-resource.ts'
import { describePayload } from '../describe-payload.ts'
import type { History, HistoryOptions } from '../history.ts'
import { clearLeftovers } from '../leftovers.ts'
import { connectOwner, setShortPathShare } from '../short-path.ts'
import { countWaits, hasHooks, resourceFactory } from '../statement-hooks.ts'
import { checkKey, type FinalState, type KeyedRequest, shapes } from './key-checker.ts'
import { KeyFaults } from './key-faults.ts'

const keysPerHistory = 8
const faultPeriodMs = 3_000
const callers = ['orders-1', 'orders-2', 'orders-3']

type Order = Pick<KeyedRequest, 'key' | 'shape'>

/** One run of a service's process. */
interface Instance {
  readonly send: (request: KeyedRequest) => Promise<void>
  readonly running: Set<KeyedRequest>
}

/**
 * Repeats requests with the option `idempotencyKey` under faults, and checks them with `checkKey`.
 * @throws Error with the seed
 */
export async function runKeyHistory(seed: number, { given, print }: HistoryOptions = {}): Promise<History> {
  clearLeftovers()
  const simulation = new Simulation({ seed, trace: { describe: describePayload, ...(print && { print }) } })
  try {
    const counts = await new KeyHistory(simulation, given).run()
    const { nowMs: virtualMs, trace } = simulation
    return { seed, ...counts, expired: 0, forgotten: 0, orders: {}, virtualMs, traceHash: trace.hash }
  } catch (cause) {
    throw new Error(`Seed ${seed}: ${String(cause)}`, { cause })
  }
}

class KeyHistory {
  readonly #simulation: Simulation
  readonly #random: Simulation['random']
  readonly #faults: KeyFaults
  readonly #databases = new Map<string, SimulatedDatabase>()
  readonly #instances = new Map<string, Instance>()
  readonly #requests: KeyedRequest[] = []
  readonly #reached: Reached = new Map()
  readonly #hasHooks: boolean

  constructor(simulation: Simulation, given: HistoryOptions['given']) {
    const group = new Group(simulation, 'main', 'n')
    this.#simulation = simulation
    this.#random = simulation.random.fork('keys')
    this.#faults = new KeyFaults(simulation, group, given)
    this.#hasHooks = hasHooks(given)
    countWaits(simulation, this.#reached)
    setShortPathShare(simulation, 0.5)
    for (const replica of group.replicas) replica.start()
    this.#startService('orders', callers)
    this.#startService('stock', ['stock-1'])
  }

  async run() {
    const [simulation, random, faults] = [this.#simulation, this.#random, this.#faults]
    const shapeNames = Object.keys(shapes) as Order['shape'][]
    const orders = Array.from({ length: keysPerHistory }, (_, n) => ({ key: `k${n}`, shape: random.pick(shapeNames) }))
    await this.#untilIdle()
    faults.isActive = true
    simulation.plan(faultPeriodMs, () => {
      faults.isActive = false
    })
    for (const order of orders) {
      const firstMs = random.between(0, faultPeriodMs / 2)
      for (let n = random.integer(2, 6); n > 0; n -= 1)
        simulation.plan(firstMs + random.between(0, random.pick([5, 100, faultPeriodMs / 2])), () => this.#send(order))
    }
    await this.#untilIdle()
    // After the faults, every key must get an answer again.
    const since = this.#requests.length
    const isOpen = ({ key }: Order): boolean =>
      !this.#requests.slice(since).some((one) => one.key === key && one.result)
    for (let round = 0; orders.some(isOpen); round += 1) {
      if (round === 30)
        throw new Error(`${orders.find(isOpen)?.key} stays blocked: ${String(this.#requests.at(-1)?.error)}`)
      const endMs = simulation.nowMs + round * 200
      await simulation.runUntil(() => simulation.nowMs >= endMs, { withinMs: 120_000 })
      for (const order of orders.filter(isOpen)) this.#send(order, 1 + (round % 2))
      await this.#untilIdle()
    }
    return this.#check()
  }

  #check() {
    const orders = this.#databases.get('orders') as SimulatedDatabase
    const commits = orders.effects()
    const final: FinalState = {
      hasCommitted: (id) => commits.some(({ name }) => name.id === id),
      hasRow: (service, id) => this.#databases.get(service)?.value(id) !== undefined,
    }
    const reached = this.#reached
    for (const requests of Map.groupBy(this.#requests, ({ key }) => key).values())
      for (const name of checkKey(requests, final)) reached.set(name, (reached.get(name) ?? 0) + 1)
    return {
      committed: commits.length,
      lone: orders.rows().filter(({ state, mode }) => state === 'committed' && mode === 'lone').length,
      aborted: this.#requests.filter(({ error }) => error instanceof TransactionAborted).length,
      clientResults: this.#requests.filter(({ result, error }) => result ?? error).length,
      faults: this.#faults.injected,
      reached,
    }
  }

  async #untilIdle(): Promise<void> {
    const isIdle = (): boolean =>
      !this.#faults.isActive &&
      this.#instances.size === callers.length + 1 &&
      [...this.#instances.values()].every(({ running }) => running.size === 0) &&
      [...this.#databases.values()].every((database) => database.prepared().length === 0)
    await this.#simulation.runUntil(isIdle, { withinMs: 120_000 })
  }

  /** Sends a request to any instance, unless that is down. */
  #send(order: Order, fingerprint = this.#random.chance(0.1) ? 2 : 1): void {
    const random = this.#random
    const instance = this.#instances.get(random.pick(callers))
    if (instance === undefined) return
    const request: KeyedRequest = {
      ...order,
      fingerprint,
      retry: random.pick(['never', 'retryable'] as const),
      runs: [],
      confirmed: this.#requests.filter(({ key, result }) => key === order.key && result),
    }
    this.#requests.push(request)
    instance.running.add(request)
    void instance.send(request).then(() => instance.running.delete(request))
  }

  #startService(name: string, processes: readonly string[]): void {
    const machine = this.#simulation.process(`database-${name}`)
    machine.start()
    const { clock, random } = machine.world
    const database = new SimulatedDatabase({ clock, random, faults: { flushMs: [0.2, random.pick([2, 30, 100])] } })
    this.#databases.set(name, database)
    for (const process of processes)
      this.#simulation
        .process(process, (world) =>
          // An instance cannot start while its database is down.
          this.#startInstance(world, name, database).catch(() => this.#restart(process, database, 1_000)),
        )
        .start()
  }

  #restart(name: string, database: SimulatedDatabase, downMs: number): void {
    const process = this.#simulation.processes.get(name)
    process?.crash()
    database.disconnect(name)
    this.#simulation.plan(downMs, () => process?.start())
  }

  async #startInstance(world: SimulatedWorld, name: string, database: SimulatedDatabase): Promise<void> {
    const crashPoint = this.#faults.at(world, database, (downMs) => {
      if (this.#instances.delete(world.name)) this.#restart(world.name, database, downMs)
    })
    const resource = crashingResource(
      resourceFactory(this.#hasHooks)(database, { clock: world.clock, instance: world.name }),
      crashPoint,
    )
    const write = (id: string, { table }: SimulatedSession) => table.add(id, 1)
    const participant = defineParticipant({ name, resource, callers: ['orders'], operations: { write } })
    await participant.serve({ world, onEvent: () => undefined })
    const verdict = await connectOwner(this.#simulation, { world, owner: name, group: 'main' })
    const work = async (tx: Transaction, { shape, runs }: KeyedRequest): Promise<string> => {
      runs.push(tx.id)
      for (const service of shapes[shape])
        if (service === name) await tx.local(participant, (session) => write(tx.id, session))
        else await tx.on<typeof participant>(service).write(tx.id)
      if (this.#faults.happens('callbackThrows')) throw new Error('The order is refused.')
      return tx.id
    }
    const send = async (request: KeyedRequest): Promise<void> => {
      const { key: idempotencyKey, fingerprint, retry } = request
      const options = { idempotencyKey, fingerprint, retry, budgetMs: this.#random.pick([300, 2_000]) }
      try {
        request.result = await verdict.transaction((tx) => work(tx, request), options)
      } catch (error) {
        request.error = error
      }
    }
    this.#instances.set(world.name, { send, running: new Set() })
  }
}

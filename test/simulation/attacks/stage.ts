import { logParticipant, type Outcome, type TransactionId } from '@verdict/protocol'
import { type DepartingMessage, type SimulatedProcess, Simulation } from '@verdict/runtime/simulated'
import { describePayload } from '../describe-payload.ts'
import { outcomesIn } from '../read-message.ts'
import { Cluster, type ClusterOptions } from '../servers/cluster.ts'
import { setShortPathShare } from '../short-path.ts'
import { Client } from './client.ts'
import { Group, type GroupOptions } from './group.ts'
import { Service, type ServiceOptions } from './service.ts'
import { Wire } from './wire.ts'

/** Longer than any pause between retries, any budget and any lock. */
const longestMs = 120_000

/** A point at which a callback of the script waits until the script opens the gate. */
export interface Gate {
  readonly passed: Promise<void>
  readonly open: () => void
}

export function gate(): Gate {
  const { promise, resolve } = Promise.withResolvers<void>()
  return { passed: promise, open: resolve }
}

export interface Cast extends GroupOptions {
  /** Decides what the script leaves to chance. */
  readonly seed?: number
  /** Called before any process starts. */
  readonly onSimulation?: (simulation: Simulation) => void
  /** Whether the clients use the short path, as those of `startService` do. */
  readonly usesShortPath?: boolean
  /** Gives each replica its own NATS server. The default is one broker for all. */
  readonly servers?: ClusterOptions
  /** Names of services, with what is special about each. */
  readonly services?: Readonly<Record<string, ServiceOptions>>
}

/**
 * A group of three replicas, services and a client, in a simulation where nothing goes wrong unless a script causes it.
 * The stage checks that only one outcome is sent for each transaction, and that effects only follow a commit.
 */
export class Stage {
  readonly simulation: Simulation
  readonly wire: Wire
  readonly group: Group
  readonly client: Client
  readonly #cluster: Cluster | undefined
  readonly #services = new Map<string, Service>()
  readonly #sentOutcomes = new Map<TransactionId, Outcome>()
  /**
   * The first failure that a check found inside a role's callback. If it were thrown there, the role would catch it and
   * continue.
   */
  #failure: unknown
  readonly #lone = new Set<TransactionId>()

  private constructor({ seed = 1, usesShortPath, servers, services = { alpha: {}, beta: {} }, ...group }: Cast) {
    this.simulation = new Simulation({ seed, trace: { describe: describePayload } })
    setShortPathShare(this.simulation, usesShortPath ? 1 : 0)
    this.wire = new Wire(this.simulation)
    this.group = new Group(this.simulation, 'main', 'n', group)
    this.#cluster = servers && new Cluster(this.simulation, this.group, servers)
    for (const [name, options] of Object.entries(services)) {
      const shared = options.shares === undefined ? undefined : this.service(options.shares).database
      this.#services.set(name, new Service(this.simulation, name, options, shared))
    }
    this.client = new Client(this.simulation, 'client', 'teller')
    this.simulation.network.observe((message) => {
      try {
        this.#listen(message)
      } catch (error) {
        this.#failure ??= error
      }
    })
    this.simulation.afterEachStep(() => {
      this.#noteLone()
      if (this.#failure !== undefined) throw this.#failure
    })
  }

  /** Starts all, and returns once a client is connected and every instance serves. */
  static async set(cast: Cast = {}): Promise<Stage> {
    const stage = new Stage(cast)
    cast.onSimulation?.(stage.simulation)
    for (const replica of stage.group.replicas) replica.start()
    for (const { instances } of stage.#services.values()) for (const instance of instances) instance.start()
    stage.client.process.start()
    await stage.until(
      () => stage.client.connected && stage.#all().every(({ serving, instances }) => serving.size === instances.length),
    )
    return stage
  }

  service(name: string): Service {
    const found = this.#services.get(name)
    if (found === undefined) throw new Error(`There is no service ${name}.`)
    return found
  }

  get cluster(): Cluster {
    if (this.#cluster === undefined) throw new Error('This stage has one broker: set `servers` in its cast.')
    return this.#cluster
  }

  get alpha(): Service {
    return this.service('alpha')
  }

  get beta(): Service {
    return this.service('beta')
  }

  /** Another client, of the same owner unless another is named. */
  async anotherClient(name: string, owner = 'teller'): Promise<Client> {
    const client = new Client(this.simulation, name, owner)
    client.process.start()
    await this.until(() => client.connected)
    return client
  }

  /** Lets things happen until the condition holds. */
  async until(condition: () => boolean, withinMs: number = longestMs): Promise<void> {
    await this.simulation.runUntil(condition, { withinMs })
  }

  /** Lets things happen for a while. */
  async pass(ms: number): Promise<void> {
    await this.simulation.run({ untilMs: this.simulation.nowMs + ms })
  }

  /** Waits until a replica other than `old` leads. */
  async newLeader(old: SimulatedProcess): Promise<SimulatedProcess> {
    await this.until(() => this.group.findLeader() !== undefined && this.group.leader !== old)
    return this.group.leader
  }

  /**
   * Starts whatever is dead, ends all partitions, and waits until nothing is open, prepared, locked or unsettled any
   * more.
   */
  async rest(): Promise<void> {
    this.group.heal()
    this.#cluster?.links.healAll()
    for (const { database, instances } of this.#all()) {
      database.restart()
      for (const instance of instances) if (!instance.running) instance.start()
    }
    for (const replica of this.group.replicas) if (!replica.running) replica.start()
    await this.until(() => this.leftovers().length === 0)
    this.#checkEffects()
  }

  /** What is still open, prepared, locked, unsettled or under way. */
  leftovers(): string[] {
    return [
      ...this.#all().flatMap(({ name, database }) => [
        ...database.prepared().map((prepared) => `${name} holds ${prepared.name.id} prepared`),
        ...database.locks().map(({ key }) => `${name} keeps a lock on ${key}`),
      ]),
      ...this.group.running().flatMap((coordinator) => {
        const { replica, unsettled, underway } = coordinator.status()
        return unsettled + underway > 0 ? [`${replica} has ${unsettled} unsettled and ${underway} under way`] : []
      }),
      ...(this.group.running().length < this.group.replicas.length ? ['a replica is down'] : []),
    ]
  }

  /** How much each service has under a key. */
  balances(key = 'a'): Record<string, number> {
    return Object.fromEntries(this.#all().map((service) => [service.name, service.balance(key)]))
  }

  /** The outcome of a transaction that was sent, by any process. */
  sentOutcome(id: TransactionId): Outcome | undefined {
    return this.#sentOutcomes.get(id)
  }

  /** Allows one more outcome of an id. Only an operator of a restored group can cause that (rule R13). */
  allowSecondOutcome(id: TransactionId): void {
    this.#sentOutcomes.delete(id)
  }

  #all(): Service[] {
    return [...this.#services.values()]
  }

  #listen(message: DepartingMessage): void {
    if (message.from === 'hand') return
    for (const { id, outcome, by } of outcomesIn(message)) {
      if (by !== 'group') this.#checkAcknowledged(message.from, id, outcome)
      const before = this.#sentOutcomes.get(id) ?? outcome
      if (before !== outcome) throw new Error(`${message.from} sent ${outcome} of ${id}; ${before} was sent before.`)
      this.#sentOutcomes.set(id, outcome)
    }
  }

  /** An acknowledged outcome, and the outcome of a one-phase commit, must be in a row (rules R9, R13). */
  #checkAcknowledged(from: string, id: TransactionId, outcome: Outcome): void {
    const service = this.#all().find(({ instances }) => instances.some(({ name }) => name === from))
    const row = service?.database.rows().find((found) => found.id === id && found.participant === service.name)
    // The floor is as good as a tombstone.
    if (row === undefined && outcome === 'aborted' && service?.isBelowFloor(id) === true) return
    if (row?.state !== outcome) throw new Error(`${from} sent ${outcome} of ${id}; its row has ${row?.state}.`)
  }

  /** Whether a participant has decided the transaction in one phase. Its row may be deleted since. */
  #isLone(id: TransactionId): boolean {
    return this.#lone.has(id)
  }

  #noteLone(): void {
    for (const { database } of this.#all())
      for (const { id, mode } of database.rows()) if (mode === 'lone') this.#lone.add(id)
  }

  /** When the system is idle, each branch has its effects once if `committed` was sent, and none otherwise. */
  #checkEffects(): void {
    for (const { name, database } of this.#all()) {
      const seen = new Set<TransactionId>()
      for (const { name: branch } of database.effects()) {
        if (branch.participant !== name) continue
        if (seen.has(branch.id)) throw new Error(`${name} applied ${branch.id} twice.`)
        // A one-phase commit is final as soon as its row exists, even if no reply was sent.
        const outcome = this.#sentOutcomes.get(branch.id) ?? (this.#isLone(branch.id) ? 'committed' : undefined)
        if (outcome !== 'committed') throw new Error(`${name} applied ${branch.id}, which is not committed.`)
        seen.add(branch.id)
      }
    }
    for (const [id, outcome] of this.#sentOutcomes) {
      const record = this.group.record(id)
      if (record !== undefined && this.#isLone(id)) throw new Error(`${id} is lone, and recorded by the group.`)
      if (record !== undefined && record.outcome !== outcome)
        throw new Error(`${outcome} was sent for ${id}, ${record.outcome} is recorded.`)
      for (const { participant, vote } of record?.branches ?? []) {
        if (participant === logParticipant) continue
        const { database } = this.service(participant)
        const applied = database.effects().some(({ name }) => name.id === id && name.participant === participant)
        const expected = outcome === 'committed' && vote === 'prepared'
        if (applied !== expected)
          throw new Error(`${participant} has ${applied ? '' : 'not '}applied ${id}, which is ${outcome}.`)
      }
    }
  }
}

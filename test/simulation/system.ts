import { type Coordinator, type CoordinatorEvent, groupIdOf } from '@verdict/coordinator'
import type { TransactionId } from '@verdict/protocol'
import type { SeededRandom, SimulatedProcess, Simulation } from '@verdict/runtime/simulated'
import { Administrator } from './administrator.ts'
import { Bank, type CustomServices } from './bank.ts'
import { CallOperator } from './call-operator.ts'
import { Client, type ObservedClient, type SharedNotes, type Workload } from './clients.ts'
import { Disaster } from './disaster.ts'
import { Group } from './group.ts'
import { JobClient } from './job-client.ts'
import { Losses } from './losses.ts'
import { Members } from './members.ts'
import { Operator } from './operator.ts'
import type { RoleSettings } from './role-settings.ts'
import { Cluster } from './servers/cluster.ts'
import { setShortPathShare } from './short-path.ts'

export interface Size {
  readonly replicas: number
  /** Whether each replica has its own NATS server, instead of one broker for all. */
  readonly hasServers?: boolean
  /**
   * The share of clients that ask for votes themselves, and let the branches report to them. With any, the log has
   * spare followers too.
   */
  readonly shortPath?: number
  /**
   * Which decisions the leader holds (rule R37). 0 is none, the default, with which the seeds were recorded. 1 is as in
   * production, which is rare with so few clients and rows. 2 is those of all interactive transactions.
   */
  readonly batches?: number
  /** With 1 the group has the previous format. With 2 an operator also raises it at some moment. The default is 0. */
  readonly oldFormat?: number
  /** Whether the resources have statement hooks as in production (rule R38), above 0. The default is 0. */
  readonly hooks?: number
  /** Whether the group is on Paxos, above 0, or on Raft, the default. */
  readonly paxos: number
  readonly banks: number
  readonly instances: number
  readonly clients: number
  /**
   * Roles of a bank's database. An instance logs in as a random one of them. 0 is one superuser for all, the default.
   */
  readonly logins: number
  /** Operator commands per second; 0 is none. */
  readonly ordersPerSecond: number
  /** Membership changes per second; 0 is none, the default. */
  readonly changesPerSecond: number
  /**
   * Copies of a replica's disk per second; 0 is none, the default. If there are any, the group loses all disks once and
   * is restored from such a copy.
   */
  readonly backupsPerSecond: number
}

/**
 * Longest retention of a group for which a participant may be down until records are deleted: waiting costs virtual
 * time.
 */
const maxAwaitedMs = 5_000

/** No clock runs faster than this (`clockSpread`), with a margin. */
const fastestClock = 1.6

const databaseIsDownAtRestore = 0.5

export const bankNames = ['alpha', 'beta', 'gamma', 'delta', 'epsilon'] as const

/** Services and clients that replace the usual ones. */
export interface CustomWorkload extends CustomServices {
  /** Creates the clients. A client may run in the process of an instance. */
  readonly createClients: (banks: readonly Bank[]) => readonly ObservedClient[]
}

/** The whole of Verdict in one simulation: a group of replicas, banks with databases and instances, and clients. */
export class System {
  readonly simulation: Simulation
  readonly group: Group
  readonly members: Members
  /** The NATS servers, in histories that have several. */
  readonly cluster: Cluster | undefined
  readonly banks: readonly Bank[]
  readonly clients: readonly ObservedClient[]
  readonly operator: Operator
  /** Ends deferred calls, in histories that have some. */
  readonly callOperator: CallOperator | undefined
  /** Defers jobs that hang or fail, in histories that have some. */
  readonly jobClient: JobClient | undefined
  /** Changes the group's members, in histories that have that. */
  readonly administrator: Administrator | undefined
  /** Loses all disks of the group and restores it, in histories that have that. */
  readonly disaster: Disaster | undefined
  /** Whether a bank's database goes down when the group is restored. */
  readonly hasOutage: boolean = false
  /** That bank, from the restore on. The reconciler starts its database again. */
  unreadBank: Bank | undefined
  /** Data that stores lost so far. */
  readonly losses = new Losses()
  /** Whether all faults have stopped. */
  isCalm = false
  readonly #roles: RoleSettings
  readonly #notes: SharedNotes = { openKeys: new Map(), doubts: [], guarded: new Set() }

  constructor(simulation: Simulation, size: Size, workload: Workload | CustomWorkload, roles: RoleSettings) {
    this.simulation = simulation
    this.#roles = roles
    setShortPathShare(simulation, size.shortPath ?? 0)
    const { changesPerSecond, backupsPerSecond } = size
    const areReplaced = changesPerSecond > 0 || backupsPerSecond > 0
    // If replicas join, some get the log, and others a state image.
    const raft = areReplaced ? { retainedEntries: simulation.random.fork('log').pick([1, 20, 100_000]) } : {}
    this.group = new Group(simulation, size, roles, { ...raft, ...(size.shortPath && { spareBatchMs: 50 }) })
    if (size.hasServers && areReplaced)
      throw new Error('A group with servers cannot change its members or be restored.')
    this.cluster = size.hasServers ? new Cluster(simulation, this.group) : undefined
    this.members = new Members(this.group)
    const isCustom = 'serve' in workload
    const custom = isCustom ? workload : undefined
    this.banks = bankNames
      .slice(0, size.banks)
      .map((name) => new Bank(simulation, name, size, roles.participant, custom))
    this.clients = isCustom
      ? workload.createClients(this.banks)
      : Array.from(
          { length: size.clients },
          (_, index) =>
            new Client(simulation, `client-${index + 1}`, this.banks, workload, this.#notes, () => this.horizon),
        )
    const participants = this.banks.map(({ name }) => name)
    const { group, members } = this
    const duties = { perSecond: size.ordersPerSecond, raisesFormat: size.oldFormat === 2 }
    this.operator = new Operator(simulation, groupIdOf(group.manifest), participants, duties)
    const { deferring, faultyJobs } = isCustom ? { deferring: 0, faultyJobs: 0 } : workload
    this.jobClient = faultyJobs > 0 ? new JobClient(simulation, this.banks, faultyJobs) : undefined
    this.callOperator =
      deferring + faultyJobs > 0 ? new CallOperator(simulation, this.banks, () => this.isCalm) : undefined
    this.administrator = areReplaced ? new Administrator(group, members, changesPerSecond) : undefined
    if (backupsPerSecond === 0) return
    const { epochMs } = roles.coordinator
    this.disaster = new Disaster(group, members, { perSecond: backupsPerSecond, epochMs })
    this.disaster.onRestored(() => this.administrator?.repair())
    const random = simulation.random.fork('outage')
    this.hasOutage = random.chance(databaseIsDownAtRestore)
    if (this.hasOutage)
      this.disaster.onRestored(() => {
        // The silence of a bank matters most if it has committed what another one still holds.
        const held = new Set(this.banks.flatMap(({ database }) => database.prepared().map(({ name }) => name.id)))
        const ahead = this.banks.filter(({ database }) => database.effects().some(({ name }) => held.has(name.id)))
        this.unreadBank = random.pick(ahead.length > 0 ? ahead : this.banks)
        this.unreadBank.database.crash()
      })
    this.operator.mayBeCommitted = (id) => this.disaster?.hasLost(id) === true
  }

  /** Transactions of clients that append to the setting. */
  get guarded(): ReadonlySet<TransactionId> {
    return this.#notes.guarded
  }

  get replicas(): readonly SimulatedProcess[] {
    return this.group.replicas
  }

  /** The latest coordinator of each process, by the name of the process. */
  get coordinators(): ReadonlyMap<string, Coordinator> {
    return this.group.coordinators
  }

  /** Starts one process, or all. Skips instances of a bank that is away, and replicas without a disk. */
  start(process?: SimulatedProcess): void {
    if (process === undefined) for (const each of this.processes()) each.start()
    else if (this.group.isLost(process)) return
    else if (!this.banks.some(({ isAway, instances }) => isAway && instances.includes(process))) process.start()
  }

  /** The newest horizon that any running replica has applied. */
  get horizon(): number {
    return Math.max(0, ...this.running().map((coordinator) => coordinator.status().horizon))
  }

  /** How long the group keeps settled records, by an exact clock. */
  get retentionMs(): number {
    return this.#roles.keptEpochs * this.#roles.coordinator.epochMs
  }

  /**
   * How long it keeps a record at least: the id may be one epoch old, another epoch nearly over, and the clock may run
   * fast.
   */
  get minRetentionMs(): number {
    return ((this.#roles.keptEpochs - 2) * this.#roles.coordinator.epochMs) / fastestClock
  }

  /**
   * How long a participant is down that misses the deletion of everything settled before; undefined if that takes too
   * long.
   */
  drawAbsenceMs(random: SeededRandom): number | undefined {
    return this.retentionMs > maxAwaitedMs ? undefined : this.retentionMs * random.between(1, 3)
  }

  onEvent(listener: (replica: string, event: CoordinatorEvent) => void): void {
    this.group.onEvent(listener)
  }

  processes(): SimulatedProcess[] {
    const processes = [
      ...this.replicas,
      ...this.banks.flatMap(({ instances }) => instances),
      ...this.clients.map((client) => client.process),
      this.operator.process,
      ...[this.callOperator, this.jobClient, this.administrator].flatMap((role) => role?.process ?? []),
    ]
    return [...new Set(processes)]
  }

  bank(name: string): Bank {
    const found = this.banks.find((bank) => bank.name === name)
    if (found === undefined) throw new Error(`There is no bank ${name}.`)
    return found
  }

  /** Starts all processes that are down, except instances of banks that are away, and resumes paused ones. */
  revive(): void {
    for (const { database } of this.banks) database.restart()
    for (const process of this.processes()) {
      if (!process.running) this.start(process)
      else if (process.paused) process.resume()
    }
  }

  /** The coordinators of running replicas. */
  running(): Coordinator[] {
    return this.group.running()
  }
}

import {
  type Coordinator,
  type CoordinatorEvent,
  type CoordinatorOptions,
  groupIdOf,
  type Manifest,
  makeManifest,
  startCoordinator,
} from '@verdict/coordinator'
import { restoreIn, type StateMachineVersion } from '@verdict/coordinator/internal'
import type { DecisionRecord, GroupId, TransactionId } from '@verdict/protocol'
import type { RaftSettings, ReplicaId, StoreIdentity } from '@verdict/raft'
import { initSimulatedStore, openSimulatedStore, succeedSimulatedStore } from '@verdict/raft/internal'
import type { SimulatedProcess, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import { newReplicaId } from '../../../packages/server/src/replica/replica-id.ts'

/** So slow a clock does not notice within a script that a majority has fallen silent. */
const slowClock = 0.01

/** How long a group retains settled records. */
export interface Retention {
  readonly keptEpochs: number
  readonly epochMs: number
}

export interface GroupOptions {
  /** How long the group retains settled records. The default is that of a real group. */
  readonly retention?: Retention | undefined
  /** The format with which the group was created. The default is the newest format. */
  readonly format?: number | undefined
  /** The number of replicas. The default is 3. */
  readonly size?: number | undefined
  /** Whether the leader holds decisions (rule R37). The default is true, as in a real group. */
  readonly hasBatches?: boolean
}

/** Replicas that a script may kill, partition and inspect. */
export class Group {
  readonly manifest: Manifest
  replicas: readonly SimulatedProcess[]
  /** The release that a replica of this name runs from its next start on, where it is not this one. */
  readonly releases = new Map<string, StateMachineVersion>()
  /** Why a replica of this name has stopped by itself, or has not started. */
  readonly failures = new Map<string, Error>()
  /** The Raft settings of each replica, from its next start on. */
  raft: Partial<RaftSettings> = {}
  readonly #simulation: Simulation
  readonly #settings: NonNullable<CoordinatorOptions['settings']>
  readonly #coordinators = new Map<string, Coordinator>()
  /** The replicas that consider themselves leader, with their terms. */
  readonly #leading = new Map<string, number>()
  readonly #listeners: ((replica: string, event: CoordinatorEvent) => void)[] = []

  /** `prefix` begins the names of the replicas' processes. */
  constructor(
    simulation: Simulation,
    name: string,
    prefix: string,
    { retention, format, size = 3, hasBatches = true }: GroupOptions = {},
  ) {
    this.#simulation = simulation
    this.#settings = { ...(retention && { epochMs: retention.epochMs }), ...(!hasBatches && { maxBatchMs: 0 }) }
    const names = Array.from({ length: size }, (_, index) => `${prefix}${index + 1}`)
    const random = simulation.random.fork(`manifest of ${prefix}`)
    const manifest = makeManifest(name, names, random, retention?.keptEpochs)
    this.manifest = format === undefined ? manifest : { ...manifest, format }
    this.replicas = names.map((replica) => simulation.process(replica, (world) => this.#coordinate(world)))
    for (const { name: replica, disk } of this.replicas) initSimulatedStore({ disk, ...this.#identity(replica) })
  }

  get id(): GroupId {
    return groupIdOf(this.manifest)
  }

  onEvent(listener: (replica: string, event: CoordinatorEvent) => void): void {
    this.#listeners.push(listener)
  }

  /** Running replicas that have started. */
  running(): Coordinator[] {
    return this.replicas.flatMap(({ name, running }) => {
      const coordinator = this.#coordinators.get(name)
      return running && coordinator !== undefined ? [coordinator] : []
    })
  }

  /** The leader of the latest term that receives the group's subjects, if there is one. */
  findLeader(): SimulatedProcess | undefined {
    return this.replicas
      .filter(({ name, running }) => running && this.#leading.has(name))
      .toSorted((one, other) => this.#term(other) - this.#term(one))[0]
  }

  get leader(): SimulatedProcess {
    const leader = this.findLeader()
    if (leader === undefined) throw new Error('The group has no leader just now.')
    return leader
  }

  status(replica: SimulatedProcess = this.leader): ReturnType<Coordinator['status']> {
    const coordinator = this.#coordinators.get(replica.name)
    if (coordinator === undefined) throw new Error(`${replica.name} has not started.`)
    return coordinator.status()
  }

  /** What is recorded, as the leader has applied it; no running replica may have anything else. */
  record(id: TransactionId): DecisionRecord | undefined {
    const recorded = this.running().flatMap((coordinator) => coordinator.record(id) ?? [])
    const outcomes = new Set(recorded.map(({ outcome, digest }) => `${outcome} ${digest}`))
    if (outcomes.size > 1) throw new Error(`Replicas have different records of ${id}.`)
    const leader = this.findLeader()
    return (leader && this.#coordinators.get(leader.name)?.record(id)) ?? recorded[0]
  }

  /**
   * Partitions the leader from the other replicas only, and slows its clock down, so that it still considers itself
   * leader. Returns it.
   */
  isolateLeader(): SimulatedProcess {
    const { leader } = this
    leader.setClockRate(slowClock)
    const others = this.replicas.filter((replica) => replica !== leader)
    this.#simulation.network.partition(
      [leader.name],
      others.map(({ name }) => name),
    )
    return leader
  }

  /** The replicas are together again, with the right time. */
  heal(): void {
    this.#simulation.network.heal()
    for (const replica of this.replicas) replica.setClockRate(1)
  }

  /** Kills the leader. Returns it. */
  crashLeader(): SimulatedProcess {
    const { leader } = this
    leader.crash()
    return leader
  }

  /**
   * Loses all disks, and restores the group with one replica from a copy of the leader's disk, as
   * `verdict group restore` does.
   */
  async loseAndRestore(epochMs: number, backup = this.leader.disk.snapshot()): Promise<void> {
    for (const lost of this.replicas) lost.powerCut()
    const replica = newReplicaId(this.replicas[0]?.name ?? '', this.#simulation.random.fork('restore')) as ReplicaId
    const restored = this.#simulation.process(replica, (world) => this.#coordinate(world))
    const machine = this.#simulation.process('restoring', async ({ clock, random, disk }) => {
      const { laterEntries, ...identity } = await succeedSimulatedStore(disk, replica)
      const store = openSimulatedStore({ disk, ...identity })
      const { manifest } = this
      await restoreIn({ clock, random }, { manifest, replica, store, wallMs: clock.wallMs(), epochMs, laterEntries })
      restored.disk.restore(machine.disk.snapshot())
      restored.start()
    })
    machine.disk.restore(backup)
    machine.start()
    this.replicas = [restored]
    await this.#simulation.runUntil(() => this.findLeader() !== undefined, { withinMs: 10_000 })
  }

  async #coordinate(world: SimulatedWorld): Promise<void> {
    this.#coordinators.delete(world.name)
    this.#leading.delete(world.name)
    this.failures.delete(world.name)
    const store = openSimulatedStore({ disk: world.disk, ...this.#identity(world.name) })
    const replica = world.name as ReplicaId
    const { manifest } = this
    const options: CoordinatorOptions = {
      manifest,
      replica,
      store,
      world,
      version: 'simulated',
      settings: this.#settings,
      raft: this.raft,
      onEvent: (event) => {
        for (const listener of this.#listeners) listener(world.name, event)
        if (event.kind === 'leading') this.#leading.set(world.name, event.term)
        if (event.kind === 'steppedDown') this.#leading.delete(world.name)
        if (event.kind === 'raft' && event.event.kind === 'failed') this.failures.set(world.name, event.event.error)
        if (event.kind === 'outdatedStore') this.failures.set(world.name, new Error(`outdated by ${event.participant}`))
      },
    }
    await startCoordinator(options, this.releases.get(world.name)).then(
      (coordinator) => this.#coordinators.set(world.name, coordinator),
      (error: Error) => this.failures.set(world.name, error),
    )
  }

  #term({ name }: SimulatedProcess): number {
    return this.#leading.get(name) ?? 0
  }

  #identity(replica: string): StoreIdentity {
    const { replicas } = this.manifest
    const isRestored = !replicas.includes(replica as ReplicaId)
    return { group: this.id, replica: replica as ReplicaId, members: isRestored ? [] : replicas }
  }
}

import {
  type Coordinator,
  type CoordinatorEvent,
  groupIdOf,
  type Manifest,
  makeManifest,
  startCoordinator,
} from '@verdict/coordinator'
import { newestFormat } from '@verdict/coordinator/internal'
import type { RaftSettings, ReplicaId, StoreIdentity } from '@verdict/raft'
import { initSimulatedStore, openSimulatedStore } from '@verdict/raft/internal'
import type { SimulatedProcess, SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import type { RoleSettings } from './role-settings.ts'

/** The group's replicas: the original ones, those that were added, and removed ones that still run. */
export class Group {
  readonly simulation: Simulation
  readonly manifest: Manifest
  /** The latest coordinator of each process, by the name of the process. */
  readonly coordinators = new Map<string, Coordinator>()
  readonly #roles: RoleSettings
  readonly #raft: Partial<RaftSettings>
  readonly #consensus: 'raft' | 'paxos'
  readonly #lost = new Set<SimulatedProcess>()
  readonly #listeners: ((replica: string, event: CoordinatorEvent) => void)[] = []
  /** Names of all replicas that ever existed. */
  readonly #names = new Set<string>()
  #replicas: readonly SimulatedProcess[] = []
  #isGone = false

  constructor(
    simulation: Simulation,
    {
      replicas: size,
      paxos,
      batches = 0,
      oldFormat = 0,
    }: { readonly replicas: number; readonly paxos: number; readonly batches?: number; readonly oldFormat?: number },
    roles: RoleSettings,
    raft: Partial<RaftSettings>,
    groupName = 'main',
  ) {
    this.simulation = simulation
    const limits = { ...(batches === 0 && { maxBatchMs: 0 }), ...(batches > 1 && { minBatchOthers: 0 }) }
    this.#roles = { ...roles, coordinator: { ...roles.coordinator, ...limits } }
    this.#raft = raft
    this.#consensus = paxos > 0 ? 'paxos' : 'raft'
    const prefix = groupName === 'main' ? 'n' : groupName
    const names = Array.from({ length: size }, (_, index) => `${prefix}${index + 1}`)
    const manifest = makeManifest(groupName, names, simulation.random.fork('manifest'), roles.keptEpochs)
    this.manifest = oldFormat > 0 ? { ...manifest, format: newestFormat - 1 } : manifest
    for (const name of names) this.join(name)
  }

  get replicas(): readonly SimulatedProcess[] {
    return this.#replicas
  }

  /**
   * Creates a replica and its store without starting it. A replica that is added later has an id that was never used.
   */
  join(replica: string): SimulatedProcess {
    const process = this.#add(replica)
    initSimulatedStore({ disk: process.disk, ...this.#identity(replica) })
    return process
  }

  #add(replica: string): SimulatedProcess {
    const process = this.simulation.process(replica, (world) => this.#coordinate(world))
    this.#replicas = [...this.#replicas, process]
    this.#names.add(replica)
    return process
  }

  /** Whether the process is or was a replica. */
  hasHad(name: string): boolean {
    return this.#names.has(name)
  }

  /** Removes a replica for good, with its disk. */
  discard(replica: SimulatedProcess): void {
    replica.crash()
    this.#lost.add(replica)
    this.#replicas = this.#replicas.filter((other) => other !== replica)
  }

  /** Loses the disk of a replica, which is down and never starts again. */
  lose(replica: SimulatedProcess): void {
    replica.powerCut()
    this.#lost.add(replica)
  }

  isLost(replica: SimulatedProcess): boolean {
    return this.#lost.has(replica)
  }

  /** Whether all disks of the group are lost, and it is not restored yet. */
  get isGone(): boolean {
    return this.#isGone
  }

  loseAll(): void {
    for (const replica of this.#replicas) this.lose(replica)
    this.#isGone = true
  }

  /** Continues the group with one replica, whose disk has these contents. */
  beginAgain(replica: string, contents: ReadonlyMap<string, Uint8Array>): void {
    for (const old of this.#replicas) this.discard(old)
    const process = this.#add(replica)
    process.disk.restore(contents)
    this.#isGone = false
    process.start()
  }

  /** Brings back a lost disk with its contents. */
  recover(replica: SimulatedProcess): void {
    this.#lost.delete(replica)
    replica.start()
  }

  onEvent(listener: (replica: string, event: CoordinatorEvent) => void): void {
    this.#listeners.push(listener)
  }

  /** The coordinators of running replicas. */
  running(): Coordinator[] {
    return this.replicas.flatMap(({ name, running }) => {
      const coordinator = this.coordinators.get(name)
      return running && coordinator !== undefined ? [coordinator] : []
    })
  }

  async #coordinate(world: SimulatedWorld): Promise<void> {
    const { manifest } = this
    this.coordinators.delete(world.name)
    const store = openSimulatedStore({ disk: world.disk, ...this.#identity(world.name) })
    const replica = world.name as ReplicaId
    const coordinator = await startCoordinator({
      manifest,
      replica,
      store,
      world,
      version: 'simulated',
      settings: this.#roles.coordinator,
      raft: { ...this.#raft, ...this.#roles.raft },
      onEvent: (event) => {
        for (const listener of this.#listeners) listener(world.name, event)
      },
    })
    this.coordinators.set(world.name, coordinator)
  }

  #identity(name: string): StoreIdentity {
    const { manifest } = this
    const replica = name as ReplicaId
    const group = groupIdOf(manifest)
    if (manifest.replicas.includes(replica))
      return { group, replica, members: manifest.replicas, consensus: this.#consensus }
    return { group, replica, members: [] } // added later, or restored: on Raft
  }
}

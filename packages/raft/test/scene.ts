import { type SimulatedWorld, Simulation } from '@verdict/runtime/simulated'
import type { ConsensusName } from '../src/core/log/entry.ts'
import {
  type LogStore,
  type RaftEvent,
  type RaftSettings,
  type Replica,
  type ReplicaId,
  type StateMachine,
  startReplica,
} from '../src/index.ts'
import { initSimulatedStore, openSimulatedStore } from '../src/store/simulated-store.ts'

/**
 * Returns each command, and stores it under its text. Refuses `nonsense`, throws on `poison`, and rejects a space in
 * which `later` was applied.
 */
export const machine: StateMachine<string> = {
  check(space) {
    if (space.get('command/later') !== undefined) throw new Error('a later release wrote it')
  },
  checkCommand(command) {
    if (Buffer.from(command).toString() === 'nonsense') throw new RangeError('nonsense')
  },
  apply(space, _index, command) {
    const text = Buffer.from(command).toString()
    if (text === 'poison') throw new Error('poison')
    space.put(`command/${text}`, command)
    return text
  },
}

/** A group in a simulation without faults, to which a test adds some. */
export class Scene {
  readonly simulation: Simulation
  readonly replicas = new Map<string, Replica<string>>()
  readonly events: (RaftEvent & { readonly on: string })[] = []
  readonly members: readonly ReplicaId[]
  /** Whether heartbeats may pause from now on. */
  mayRest = false
  readonly #settings: Partial<RaftSettings>
  readonly #consensus: ConsensusName
  readonly #wrap: (store: LogStore) => LogStore

  constructor(
    size: number,
    settings: Partial<RaftSettings> = {},
    wrap = (store: LogStore): LogStore => store,
    seed = 7,
    consensus: ConsensusName = 'raft',
  ) {
    this.#consensus = consensus
    this.simulation = new Simulation({ seed })
    this.members = Array.from({ length: size }, (_, index) => `n${index + 1}` as ReplicaId)
    this.#settings = settings
    this.#wrap = wrap
    for (const id of this.members) this.#begin(id, this.members)
  }

  /** Starts a replica with an empty store, which waits to be added. */
  join(id: string): void {
    this.#begin(id as ReplicaId, [])
  }

  #begin(id: ReplicaId, members: readonly ReplicaId[]): void {
    const process = this.simulation.process(id, (world) => this.#live(id, members, world))
    initSimulatedStore({ disk: process.disk, group: 'g', replica: id, members, consensus: this.#consensus })
    process.start()
  }

  async #live(id: ReplicaId, members: readonly ReplicaId[], world: SimulatedWorld): Promise<void> {
    const replica = await startReplica({
      id,
      store: this.#wrap(openSimulatedStore({ disk: world.disk, group: 'g', replica: id, members })),
      machine,
      world,
      settings: this.#settings,
      subject: (from, to) => `raft.${from}.${to}`,
      mayRest: () => this.mayRest,
      onEvent: (event) => this.events.push({ ...event, on: id }),
    })
    this.replicas.set(id, replica)
  }

  async until(condition: () => boolean, withinMs = 3_000): Promise<void> {
    await this.simulation.runUntil(condition, { withinMs })
  }

  /** Returns the leader once one is ready to serve. `besides` is excluded. */
  async leader(besides?: string): Promise<{ readonly id: string; readonly replica: Replica<string> }> {
    const ready = (): string | undefined =>
      this.events.findLast(({ kind, on }) => kind === 'becameLeader' && on !== besides)?.on
    await this.until(() => ready() !== undefined)
    const id = ready() ?? ''
    return { id, replica: this.replicas.get(id) as Replica<string> }
  }

  /** Resolves with the results of promises, errors as values. */
  async outcomes(promises: readonly Promise<unknown>[]): Promise<readonly unknown[]> {
    let ended = 0
    const all = promises.map((promise) =>
      promise.then(
        (value) => {
          ended++
          return value
        },
        (error: unknown) => {
          ended++
          return error
        },
      ),
    )
    await this.until(() => ended === promises.length)
    return Promise.all(all)
  }
}

export function command(text: string): Uint8Array {
  return Buffer.from(text)
}

import { type Applied, type Command, decisions, encodeCommand, formatOf } from '@verdict/coordinator/internal'
import { openLmdbStore, type Replica, type StoreIdentity, startReplica } from '@verdict/raft'
import { systemClock, systemRandom } from '@verdict/runtime'
import { MemoryBus } from '../../../packages/testing/src/memory-bus.ts'
import { replica as id } from './samples.ts'

/** A group of one replica on its store, with its decisions, without clients and participants. */
export class LoneReplica implements AsyncDisposable {
  readonly #replica: Replica<Applied>
  readonly #bus: MemoryBus

  private constructor(replica: Replica<Applied>, bus: MemoryBus) {
    this.#replica = replica
    this.#bus = bus
  }

  /** Returns once it leads. */
  static async start(
    path: string,
    group: string,
    retainedEntries: number,
    { replica, members }: Pick<StoreIdentity, 'replica' | 'members'> = { replica: id, members: [id] },
  ): Promise<LoneReplica> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const bus = new MemoryBus()
    const running = await startReplica({
      id: replica,
      store: await openLmdbStore({ path, group, replica, members }),
      machine: decisions,
      world: { clock: systemClock, random: systemRandom, bus },
      subject: (from, to) => `raft.${from}.${to}`,
      // A single replica has no rival to wait for.
      settings: { retainedEntries, heartbeatMs: 5, electionTimeoutMinMs: 20, electionTimeoutMaxMs: 21 },
      onEvent: (event) => {
        if (event.kind === 'becameLeader') resolve()
        if (event.kind === 'failed') reject(event.error)
      },
    })
    await promise
    return new LoneReplica(running, bus)
  }

  get space(): Replica<Applied>['space'] {
    return this.#replica.space
  }

  propose(command: Command): Promise<Applied> {
    return this.#replica.propose(encodeCommand(command, formatOf(this.space)))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#replica.stop()
    await this.#bus.close()
  }
}

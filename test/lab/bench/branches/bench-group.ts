import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { type Coordinator, groupIdOf, makeManifest, startCoordinator } from '@verdict/coordinator'
import type { GroupId, ParticipantName } from '@verdict/protocol'
import { initLmdbStore, openLmdbStore, type ReplicaId } from '@verdict/raft'
import { systemClock, systemRandom } from '@verdict/runtime'
import { Voters } from './voters.ts'

const replica = 'n1' as ReplicaId

/** One replica that leads, with participants around it. */
export class BenchGroup implements AsyncDisposable {
  readonly voters = new Voters()
  readonly group: GroupId
  readonly #folder = mkdtempSync(join(tmpdir(), 'verdict-branches-'))
  readonly #manifest = makeManifest('main', [replica], systemRandom)
  /** The replica's timers do not keep the process running, and this bus has no socket that would. */
  readonly #keepAlive = setInterval(() => undefined, 60_000)
  #coordinator: Coordinator | undefined

  constructor() {
    this.group = groupIdOf(this.#manifest)
  }

  async init(): Promise<void> {
    await initLmdbStore(this.#identity)
  }

  /** Starts the replica, and waits until it leads. */
  async lead(): Promise<void> {
    const world = { clock: systemClock, random: systemRandom, bus: this.voters }
    const store = await openLmdbStore(this.#identity)
    this.#coordinator = await startCoordinator({ manifest: this.#manifest, replica, store, world, version: 'bench' })
    while (!this.voters.isLed(this.group)) await pause(1)
  }

  async stop(): Promise<void> {
    await this.#coordinator?.stop()
  }

  get coordinator(): Coordinator {
    if (this.#coordinator === undefined) throw new Error('The replica has not started.')
    return this.#coordinator
  }

  /** Commits so many transactions, `width` at a time; gives the times of each in milliseconds. */
  async commit(participants: readonly ParticipantName[], count: number, width: number): Promise<readonly number[]> {
    const { epoch } = await this.voters.hello(this.group)
    const times: number[] = []
    const one = async (): Promise<void> => {
      while (times.length < count) {
        const beganMs = performance.now()
        const index = times.push(0) - 1
        await this.voters.commit(this.group, epoch, participants)
        times[index] = performance.now() - beganMs
      }
    }
    await Promise.all(Array.from({ length: width }, one))
    return times
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#keepAlive)
    await this.stop()
    rmSync(this.#folder, { recursive: true, force: true })
  }

  get #identity() {
    const path = join(this.#folder, 'store')
    return { path, group: this.group, replica, members: this.#manifest.replicas }
  }
}

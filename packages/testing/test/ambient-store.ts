import type { OpenBranch, OpenOptions, Resource } from '@verdict/participant'
import { ambientSession, holdLateQuery } from '@verdict/participant/internal'
import { makeToken, type Reason } from '@verdict/protocol'
import { systemClock, systemRandom } from '@verdict/runtime'
import { memoryDatabase, type SimulatedSession } from '../src/index.ts'
import { simulatedResource } from '../src/simulated-resource/resource.ts'

interface Refused {
  readonly kind: 'refused'
  readonly reason: Reason
}

/** A database object of a service that takes part in transactions by itself, as a repository does. */
export class AmbientStore {
  readonly resource: Resource<SimulatedSession>
  /** What was written outside of any transaction, where it is committed at once. */
  readonly alone: string[] = []
  /** Steps of a branch at which a test may wait or fail. */
  readonly on: { opening?: (options: OpenOptions) => unknown; ending?: () => unknown; finishing?: () => unknown } = {}
  /** Whether the store claims to support `isolationLevel`. Set it before the start. */
  canSerialize = false
  readonly #database = memoryDatabase()

  constructor(capacity = 8, initialCapacity = capacity) {
    const instance = makeToken(systemRandom.bytes(12))
    const inner = simulatedResource(this.#database, { clock: systemClock, instance, capacity })
    const open: Resource<SimulatedSession>['open'] = async (options) => {
      await this.on.opening?.(options)
      return this.#watched(await inner.open(options))
    }
    const finish: Resource<SimulatedSession>['finish'] = async (...call) => {
      await this.on.finishing?.()
      return await inner.finish(...call)
    }
    const start: Resource<SimulatedSession>['start'] = async (context) => ({
      ...(await inner.start(context)),
      initialCapacity,
      ...(this.canSerialize && { canSerialize: true }),
    })
    this.resource = new Proxy(inner, {
      get: (target, name) => {
        if (name === 'isAmbient') return true
        if (name === 'start') return start
        if (name === 'open') return open
        if (name === 'finish') return finish
        const value: unknown = Reflect.get(target, name, target)
        return typeof value === 'function' ? value.bind(target) : value
      },
    })
  }

  /** A committed number. */
  value(key: string): number {
    return Number(this.#database.value(key) ?? 0)
  }

  async add(key: string, delta = 1): Promise<number> {
    const session = await ambientSession(this.resource)
    if (session !== undefined) return await session.table.add(key, delta)
    await holdLateQuery()
    this.alone.push(key)
    return delta
  }

  /** Reads a number in the branch of the running code. */
  async get(key: string): Promise<number> {
    const session = await ambientSession(this.resource)
    return session === undefined ? this.value(key) : Number(await session.table.get(key))
  }

  #watched(branch: OpenBranch<SimulatedSession>): OpenBranch<SimulatedSession> {
    const end = async <Result>(commit: () => Promise<Result>): Promise<Result | Refused> => {
      try {
        await this.on.ending?.()
        return await commit()
      } catch (error) {
        await branch.rollback()
        return { kind: 'refused', reason: { code: 'resource-refused', message: String(error), retryable: false } }
      }
    }
    return {
      session: branch.session,
      get hasWritten() {
        return branch.hasWritten === true
      },
      endReadOnly: async () => (await branch.endReadOnly?.()) ?? { kind: 'written' },
      prepare: (note) => end(() => branch.prepare(note)),
      commit: (note) => end(() => branch.commit(note)),
      rollback: () => branch.rollback(),
      ...(branch.savepoint && { savepoint: branch.savepoint.bind(branch) }),
      ...(branch.confirmUnchanged && { confirmUnchanged: branch.confirmUnchanged.bind(branch) }),
    }
  }
}

import type { Clock } from '@verdict/runtime'
import { invariant } from '@verdict/runtime/internal'
import { type LogIndex, originOf, type ReplicaId, type Term } from '../core/log/entry.ts'
import { StoreError } from '../core/log/errors.ts'
import { valueOverheadBytes } from '../core/log/state-image.ts'
import { checkCopy } from './digest.ts'
import { entriesIn } from './log-blocks.ts'
import { damaged, decodeBase, decodeStoredState, type StoredBase } from './record.ts'
import type { EngineCopy, EngineView, StorageEngine } from './storage-engine.ts'
import type { StateImageReader } from './store.ts'

/**
 * How long a store may be read while it is also being written. A limit is needed because the store cannot reuse pages
 * that a reader can see, and so it grows. The limit is above the time that a slow disk (10 MB/s) needs to copy 16 GiB,
 * because a store that waits for its copy can block a group in which another replica is down.
 */
const maxReaderMs: number = 30 * 60_000

export interface StateImageOptions {
  /** Without a clock, readers have no time limit. */
  readonly clock?: Pick<Clock, 'after'> | undefined
  readonly maxReaderMs?: number | undefined
}

/** Reads consistent states of a store while it is being written. Long reads, for followers or backups, use copies. */
export class StateImages {
  /**
   * Set once a copy has exceeded the time limit for readers, and resolved when the copy ends. The store does not write
   * until then.
   */
  overdue: Promise<void> | undefined
  /** Set once a copy has shown that the store's values are damaged. The store does not write after that. */
  damage: StoreError | undefined
  readonly #engine: StorageEngine
  /** The first members of the group. */
  readonly #members: readonly ReplicaId[]
  readonly #clock: Pick<Clock, 'after'> | undefined
  readonly #maxReaderMs: number
  readonly #copies = new Set<EngineCopy>()
  /** The most recent copy operation. */
  #copying: Promise<unknown> = Promise.resolve()

  constructor(engine: StorageEngine, members: readonly ReplicaId[], options: StateImageOptions = {}) {
    this.#engine = engine
    this.#members = members
    this.#clock = options.clock
    this.#maxReaderMs = options.maxReaderMs ?? maxReaderMs
  }

  /** Reads the store itself. The reader is ended after `maxReaderMs`. */
  open(): StateImageReader {
    const view = this.#engine.pin()
    const timer = this.#clock?.after(this.#maxReaderMs, () => view.release())
    const release = (): void => {
      timer?.cancel()
      view.release()
    }
    return { ...openReader(view, this.#members), release }
  }

  /**
   * Makes a copy and returns a reader for it. The copy is removed when the reader is released.
   * @param logBytes how much of the copy is taken by the log
   */
  async write(logBytes: number): Promise<StateImageReader> {
    const copy = await this.copy()
    // If a copy cannot be removed, that is done when the store is opened again.
    const release = (): void => void copy.remove().catch(() => undefined)
    try {
      return { ...openReader(copy, this.#members), bytes: Math.max(0, copy.bytes - logBytes), release }
    } catch (error) {
      release() // it is damaged
      throw error
    }
  }

  /** Copies the store, and checks the copy's values. One copy is made at a time. */
  copy(): Promise<EngineCopy> {
    const copying = this.#copying.then(() => this.#copy()).then((copy) => this.#checked(copy))
    this.#copying = copying.catch(() => undefined)
    return copying
  }

  async close(): Promise<void> {
    await this.#copying
    await Promise.all([...this.#copies].map((copy) => copy.remove()))
  }

  async #checked(copy: EngineCopy): Promise<EngineCopy> {
    try {
      await checkCopy(copy, this.#engine.path, this.#engine.pause)
      return copy
    } catch (error) {
      if (error instanceof StoreError && error.code === 'damaged') this.damage = error
      await copy.remove()
      throw error
    }
  }

  async #copy(): Promise<EngineCopy> {
    const { promise: end, resolve } = Promise.withResolvers<void>()
    const timer = this.#clock?.after(this.#maxReaderMs, () => {
      this.overdue = end
    })
    try {
      const copy = await this.#engine.copy()
      const remove = copy.remove.bind(copy)
      this.#copies.add(copy)
      return Object.assign(copy, {
        remove: () => {
          this.#copies.delete(copy)
          return remove()
        },
      })
    } finally {
      timer?.cancel()
      this.overdue = undefined
      resolve()
    }
  }
}

/**
 * Reads the space, and the index and term that it belongs to, from a single view, so that they are consistent despite
 * concurrent writes.
 * @param members the initial members of the group
 */
function openReader(view: EngineView, members: readonly ReplicaId[]): Omit<StateImageReader, 'release'> {
  const { path } = view
  const record = view.record('state')
  if (record === undefined) throw damaged(path, 'term and vote')
  const { appliedIndex: index, membership } = decodeStoredState(record, path, members)
  const base = decodeBase(view.record('base'), path)
  const header = { index, term: termOf(view, base, index), membership }
  return {
    header,
    read: (after, maxBytes) => readValues(view, base.generation, after, maxBytes),
  }
}

function termOf(view: EngineView, base: StoredBase, index: LogIndex): Term {
  if (index === base.index) return base.term
  const [found] = entriesIn(view, index, index)
  invariant(found !== undefined, `entry ${index}, the last that is applied, is in the log`)
  return originOf(found)
}

function readValues(
  view: EngineView,
  generation: number,
  after: string,
  maxBytes: number,
): ReturnType<StateImageReader['read']> {
  const values: (readonly [string, Uint8Array])[] = []
  let bytes = 0
  for (const [key, value] of view.values(generation, '', after, Number.MAX_SAFE_INTEGER)) {
    bytes += key.length + value.length + valueOverheadBytes
    if (bytes > maxBytes && values.length > 0) return { values, done: false }
    values.push([key, value])
  }
  return { values, done: true }
}

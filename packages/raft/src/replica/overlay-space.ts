import { brokenInvariant, invariant } from '../core/log/invariant.ts'
import { isSpaceKey, maxKeyLength, maxValueBytes, type StateSpace } from '../core/log/space.ts'
import type { LogStore } from '../store/store.ts'

type Changes = Map<string, Uint8Array | undefined>

/** Most values of the store that are cached. */
const maxCached = 1024
/** Most bytes of a cached value. */
const maxCachedBytes = 256

/**
 * The state space as it will be on disk: the store, with the changes that are being written, and those for the next batch. Reads of the
 * state machine include all of them.
 */
export class OverlaySpace implements StateSpace {
  readonly #store: Pick<LogStore, 'get' | 'list'>
  #underWay: Changes = new Map()
  #gathered: Changes = new Map()
  /** What was read from the store since its space last changed. A state machine reads the same few keys for each command. */
  readonly #cached: Changes = new Map()

  constructor(store: Pick<LogStore, 'get' | 'list'>) {
    this.#store = store
  }

  get(key: string): Uint8Array | undefined {
    if (this.#gathered.has(key)) return this.#gathered.get(key)
    if (this.#underWay.has(key)) return this.#underWay.get(key)
    if (this.#cached.has(key)) return this.#cached.get(key)
    const value = this.#store.get(key)
    if (this.#cached.size < maxCached && (value?.length ?? 0) <= maxCachedBytes) this.#cached.set(key, value)
    return value
  }

  put(key: string, value: Uint8Array): void {
    checkKey(key)
    checkValue(value)
    this.#gathered.set(key, value)
  }

  delete(key: string): void {
    checkKey(key)
    this.#gathered.set(key, undefined)
  }

  list(prefix: string, limit: number, after = ''): readonly (readonly [key: string, value: Uint8Array])[] {
    const changed: Changes = new Map()
    for (const changes of [this.#underWay, this.#gathered]) {
      changes.forEach((value, key) => {
        if (key.startsWith(prefix) && key > after) changed.set(key, value)
      })
    }
    // Each change hides at most one entry of the store.
    const stored = this.#store.list(prefix, limit + changed.size, after)
    if (changed.size === 0) return stored
    const present: (readonly [string, Uint8Array])[] = stored.filter(([key]) => !changed.has(key))
    for (const [key, value] of changed) if (value !== undefined) present.push([key, value])
    return present.sort(([one], [other]) => (one < other ? -1 : 1)).slice(0, limit)
  }

  /** Returns the collected changes for a batch that is written now. One batch is written at a time. */
  take(): ReadonlyMap<string, Uint8Array | undefined> {
    invariant(this.#underWay.size === 0, 'one batch is under way at a time')
    this.#underWay = this.#gathered
    this.#gathered = new Map()
    return this.#underWay
  }

  /** Drops the changes that were taken, because the store has them. */
  landed(): void {
    if (this.#underWay.size === 0) return
    this.#underWay = new Map()
    this.#cached.clear()
  }

  /** Drops all changes, because a state image has replaced the space that they belong to. */
  replaced(): void {
    invariant(
      this.#underWay.size === 0 && this.#gathered.size === 0,
      'nothing is applied while a state image is installed',
    )
    this.#cached.clear()
  }
}

function checkKey(key: string): void {
  if (isSpaceKey(key)) return
  throw brokenInvariant(
    `${JSON.stringify(key)} is a key of the state space: 1 to ${maxKeyLength} printable ASCII characters`,
  )
}

function checkValue(value: Uint8Array): void {
  if (value.length <= maxValueBytes) return
  throw brokenInvariant(`a value of the state space has at most ${maxValueBytes} bytes, not ${value.length}`)
}

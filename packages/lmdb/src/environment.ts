import { resolve } from 'node:path'
import {
  checkLmdbFiles,
  checkRoomForWrite,
  describeDiskError,
  reasonOfCommit,
  syncLmdbFile,
  systemClock,
  timers,
} from '@verdict/runtime'
import { sleep } from '@verdict/runtime/internal'
import { open, type RootDatabase } from 'lmdb'
import { LmdbBrokenError } from './errors.ts'
import { mapBytes, msBetweenAttempts } from './limits.ts'

/** The name space of a key. It separates users' keys from Verdict's. */
export type Space = 'call' | 'data' | 'ended' | 'prepared' | 'meta' | 'floor' | 'schedule' | 'idempotency' | 'expiry'

/** One change of a batch. Null deletes the key. */
export interface Change {
  readonly space: Space
  readonly key: string
  readonly value: Uint8Array | null
}

export interface Entry {
  readonly key: string
  readonly value: Uint8Array
}

// The first byte of each key on disk. It must never change.
const prefixes: Readonly<Record<Space, string>> = {
  call: 'c',
  data: 'd',
  ended: 'e',
  expiry: 'x',
  floor: 'f',
  idempotency: 'i',
  meta: 'm',
  prepared: 'p',
  schedule: 's',
}

export const spaces = Object.keys(prefixes) as readonly Space[]

/** The store at one moment. Its reads throw once it is released, which a failed write does, too. */
export interface Reader {
  get(space: Space, key: string): Uint8Array | undefined
  /** The iteration must end in the turn in which it began. */
  range(space: Space, options?: RangeOptions): Iterable<Entry>
  /** Idempotent. Until then LMDB cannot reuse the pages that later writes replace, so the file grows. */
  release(): void
}

interface RangeOptions {
  readonly prefix?: string
  readonly after?: string
}

/** Makes a read use this transaction instead of the latest state. */
interface ReadOptions {
  readonly transaction: { done(): void }
}

type Root = RootDatabase<Uint8Array, Uint8Array>

/** Changes that are written together, and the promise that waits for them. */
interface Write {
  readonly changes: readonly Change[]
  readonly resolve: () => void
  readonly reject: (reason: unknown) => void
}

/**
 * The LMDB environment. A write is durable when its promise resolves: with these options and this exact version of
 * lmdb, that is after the flush of the pages, and then of the meta page. Keys are ordered by their UTF-8 bytes.
 *
 * A write fails in one of two ways.
 * Before the meta page, as on a full disk: nothing was written, and the next write can succeed. At the meta page: it is
 * unknown which state a power cut would leave, and LMDB refuses reads and writes until it is reopened. The state found
 * then is made durable, and the same changes are written again until they succeed. That is safe, since they do not
 * depend on the state.
 */
export class Environment {
  readonly #path: string
  /** Undefined while LMDB is being reopened, and after it was closed. */
  #root: Root | undefined
  /** Whether the state found when LMDB was opened is durable. */
  #isDurable = false
  #broken: LmdbBrokenError | undefined
  /** LMDB gets one transaction at a time. It never reports the result of one that begins after a failed meta page. */
  #writing: Promise<void> | undefined
  #waiting: Write[] = []
  readonly #closing = Promise.withResolvers<void>()
  #isClosing = false
  /** The function that releases each open reader, with the error that its reads throw from then on. */
  readonly #readers = new Set<(why: Error) => void>()

  constructor(path: string) {
    this.#path = resolve(path) // the process may have another working folder when it is reopened
    this.#root = openRoot(this.#path)
  }

  /** Set while it is unknown whether a write is on disk. Other writes are refused meanwhile. */
  get broken(): LmdbBrokenError | undefined {
    return this.#broken
  }

  /** Reads a committed value, which is durable. */
  get(space: Space, key: string, read?: ReadOptions): Uint8Array | undefined {
    return this.#opened.get(keyBytes(space, key), read)
  }

  /** Committed entries with keys between two texts, both excluded, in key order. */
  *between(space: Space, after: string, before: string): Iterable<Entry> {
    for (const { key, value } of this.#opened.getRange({
      start: keyBytes(space, after),
      end: keyBytes(space, before),
    })) {
      const text = Buffer.from(key).toString('utf8', 1)
      if (text !== after) yield { key: text, value }
    }
  }

  /** Committed entries whose keys begin with `prefix` and follow `after`, in key order. */
  *range(space: Space, { prefix = '', after }: RangeOptions = {}, read?: ReadOptions): Iterable<Entry> {
    const within = keyBytes(space, prefix)
    const behind = after === undefined ? within : keyBytes(space, after)
    const start = Buffer.compare(behind, within) > 0 ? behind : within
    for (const { key, value } of this.#opened.getRange({ start, ...read })) {
      const bytes = Buffer.from(key)
      if (!bytes.subarray(0, within.length).equals(within)) return
      const text = bytes.toString('utf8', 1)
      if (text !== after) yield { key: text, value }
    }
  }

  /**
   * Begins a read transaction, which shows every write that has resolved.
   * @throws LmdbBrokenError while the state that LMDB shows may not be durable
   */
  openReader(): Reader {
    if (this.#broken) throw this.#broken
    this.#opened.resetReadTxn() // otherwise lmdb may return the transaction of an earlier read
    const transaction = this.#opened.useReadTransaction()
    let ended: Error | undefined
    const release = (why: Error): void => {
      ended ??= why
      if (this.#readers.delete(release)) transaction.done()
    }
    const use = (): ReadOptions => {
      if (ended) throw ended
      return { transaction }
    }
    this.#readers.add(release)
    return {
      get: (space, key) => this.get(space, key, use()),
      range: (space, options) => this.range(space, options, use()),
      release: () => release(new Error('The snapshot has ended, so its store can no longer be used.')),
    }
  }

  /**
   * Writes all changes or none. They are durable when it resolves. Batches of the same turn are flushed together.
   * @throws LmdbBrokenError if nothing was written, and never will be; Error if the environment was closed before that
   *   was known
   */
  async write(changes: readonly Change[]): Promise<void> {
    if (this.#isClosing) throw new Error('The store is closed.')
    if (this.#broken) throw this.#broken
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#waiting.push({ changes, resolve, reject })
    this.#writing ??= this.#writeAll()
    await promise
  }

  /**
   * Makes the state found at opening durable, before anything is reported or overwritten.
   * @throws the error of the disk
   */
  async makeDurable(): Promise<void> {
    if (this.#isDurable) return
    await syncLmdbFile(this.#path)
    this.#isDurable = true
  }

  /** Waits for the present writes, then closes. */
  async close(): Promise<void> {
    this.#isClosing = true
    this.#closing.resolve()
    await this.#writing
    await this.#closeRoot()
  }

  get #opened(): Root {
    if (!this.#root) throw this.#broken ?? new Error('The store is closed.')
    return this.#root
  }

  async #writeAll(): Promise<void> {
    await new Promise<void>((resolve) => timers.setImmediate(resolve)) // collects the batches of one turn
    while (this.#waiting.length > 0) {
      const writes = this.#waiting.splice(0)
      try {
        await this.#write(writes.flatMap(({ changes }) => changes))
        for (const { resolve } of writes) resolve()
      } catch (error) {
        for (const { reject } of writes) reject(error)
      }
    }
    this.#writing = undefined
  }

  async #write(changes: readonly Change[]): Promise<void> {
    for (let failure = await this.#attempt(changes); failure; failure = await this.#attempt(changes)) {
      // lmdb reuses the transaction of a reader while nothing newer is committed. That would hide a failed meta page
      // from the next check.
      for (const release of this.#readers) release(failure)
      const isReadable = this.#isReadable()
      if (isReadable && !this.#broken) throw failure
      this.#broken = failure
      for (const { reject } of this.#waiting.splice(0)) reject(failure)
      if (!isReadable) await this.#reopen()
      await Promise.race([this.#closing.promise, sleep(systemClock, msBetweenAttempts)])
      if (this.#isClosing)
        throw new Error('The store was closed before the result of a write was known.', { cause: failure })
    }
    this.#broken = undefined
  }

  /** @returns the error, if it failed */
  async #attempt(changes: readonly Change[]): Promise<LmdbBrokenError | undefined> {
    try {
      const root = this.#opened
      checkRoomForWrite(
        this.#path,
        changes.map(({ value }) => value),
      )
      await this.makeDurable()
      await root.batch(() => {
        for (const { space, key, value } of changes) {
          if (value) void root.put(keyBytes(space, key), value)
          else void root.remove(keyBytes(space, key))
        }
      })
      return undefined
    } catch (error) {
      return error instanceof LmdbBrokenError ? error : this.#failure(await reasonOfCommit(error))
    }
  }

  #failure(reason: unknown): LmdbBrokenError {
    return new LmdbBrokenError(reason, describeDiskError(reason, this.#path))
  }

  /** LMDB refuses new views only after a failure to write its meta page. */
  #isReadable(): boolean {
    try {
      this.#opened.resetReadTxn()
      this.get('meta', 'store')
      return true
    } catch {
      return false
    }
  }

  async #reopen(): Promise<void> {
    await this.#closeRoot()
    try {
      this.#root = openRoot(this.#path)
    } catch (error) {
      this.#broken = this.#failure(error) // the next attempt fails with this error, and reopens the store
    }
  }

  /** Closes LMDB, which takes a while. It must not be read meanwhile. */
  async #closeRoot(): Promise<void> {
    for (const release of this.#readers) release(this.#broken ?? new Error('The store is closed.'))
    const root = this.#root
    this.#root = undefined
    this.#isDurable = false
    await root?.close()
  }
}

function openRoot(path: string): Root {
  checkLmdbFiles(path)
  const root = open<Uint8Array, Uint8Array>(path, {
    overlappingSync: false,
    noSubdir: false,
    encoding: 'binary',
    keyEncoding: 'binary',
    mapSize: mapBytes,
  })
  // For each turn with writes, lmdb creates another promise right after this callback, and exposes it only as
  // `committed`. On a full disk it rejects, too, which would end the process.
  root.on('beforecommit', () => {
    process.nextTick(() => root.committed.then(undefined, () => undefined))
  })
  return root
}

function keyBytes(space: Space, key: string): Buffer {
  return Buffer.from(prefixes[space] + key)
}

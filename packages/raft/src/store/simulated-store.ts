import type { Disk, SimulatedDisk } from '@verdict/runtime/simulated'
import { type LogIndex, plus, type ReplicaId } from '../core/log/entry.ts'
import { StoreError } from '../core/log/errors.ts'
import { EngineLogStore, putFirstRecords } from './engine-log-store.ts'
import { refuseInitialised } from './record.ts'
import { makeRestoredStore, type SuccessorStore } from './restored-store.ts'
import type { StateImageOptions } from './state-images.ts'
import type { EngineCopy, EngineView, EngineWriter, PinnedView, RecordName, StorageEngine } from './storage-engine.ts'
import type { LogStore, StoreIdentity } from './store.ts'

/** The number of bytes that a copy writes before it yields to other work. */
const bytesPerFlush = 1024

export interface SimulatedStoreOptions extends StoreIdentity {
  /** The disk of a simulated process: `world.disk`. */
  readonly disk: Disk
  /**
   * Identifies this run. A real store generates this number itself. Without it, the replica does not look for
   * duplicates that run on copies of its store.
   */
  readonly run?: number
  readonly reading?: StateImageOptions
}

/**
 * Creates the store of a new replica on a disk, before its process starts.
 * @throws StoreError if the disk already has a store.
 */
export function initSimulatedStore(
  options: StoreIdentity & { readonly disk: Pick<SimulatedDisk, 'name' | 'snapshot' | 'restore'> },
): void {
  const { disk } = options
  const contents = new Map(disk.snapshot())
  refuseInitialised(contents.get(recordKey('identity')), disk.name)
  putFirstRecords(
    writerTo((key, bytes) => bytes !== undefined && contents.set(key, bytes)),
    options,
  )
  disk.restore(contents)
}

/**
 * Opens the store of a replica on a simulated disk.
 * @throws StoreError if there is no store, or it belongs to another replica.
 */
export function openSimulatedStore({ disk, run, reading, ...identity }: SimulatedStoreOptions): LogStore {
  return new EngineLogStore(new SimulatedEngine(disk, run), identity, reading)
}

/** Turns a copy of a replica's store into the store of a new replica, which is the only member of its group. */
export function succeedSimulatedStore(disk: Disk, replica: ReplicaId): Promise<SuccessorStore> {
  return makeRestoredStore(new SimulatedEngine(disk), replica)
}

class SimulatedView implements EngineView {
  readonly path = 'The simulated disk'
  readonly #contents: Pick<Disk, 'get' | 'list'>

  constructor(contents: Pick<Disk, 'get' | 'list'>) {
    this.#contents = contents
  }

  record(name: RecordName): Uint8Array | undefined {
    return this.#contents.get(recordKey(name))
  }

  *blocks(from: LogIndex, to: LogIndex): Iterable<readonly [last: LogIndex, bytes: Uint8Array]> {
    for (let last = from; last <= to; last = plus(last, 1)) {
      const bytes = this.#contents.get(logKey(last))
      if (bytes !== undefined) yield [last, bytes]
    }
  }

  value(generation: number, key: string): Uint8Array | undefined {
    return this.#contents.get(spaceKey(generation, key))
  }

  values(
    generation: number,
    prefix: string,
    after: string,
    limit: number,
  ): readonly (readonly [key: string, value: Uint8Array])[] {
    const skipped = spaceKey(generation, '').length
    return this.#contents
      .list(spaceKey(generation, prefix))
      .map(([key, value]) => [key.slice(skipped), value] as const)
      .filter(([key]) => key > after)
      .slice(0, limit)
  }
}

class SimulatedEngine extends SimulatedView implements StorageEngine {
  readonly run?: number
  readonly #disk: Disk

  constructor(disk: Disk, run?: number) {
    super(disk)
    if (run !== undefined) this.run = run
    this.#disk = disk
  }

  blockIndexes(from: LogIndex, to: LogIndex, limit: number, highest = false): readonly LogIndex[] {
    const found = this.#disk
      .list(logPrefix)
      .map(([key]) => Number(key.slice(logPrefix.length)) as LogIndex)
      .filter((index) => index >= from && index <= to)
    return (highest ? found.toReversed() : found).slice(0, limit)
  }

  generations(): readonly number[] {
    return [...new Set(this.#disk.list(spacePrefix).map(([key]) => Number(key.split('/')[1])))]
  }

  commit(write: (writer: EngineWriter) => void): Promise<void> {
    const changes = new Map<string, Uint8Array | undefined>()
    write(writerTo((key, bytes) => changes.set(key, bytes)))
    return this.#disk.commit(changes)
  }

  pin(): PinnedView {
    const contents = new Contents(this.#disk.list())
    return Object.assign(new SimulatedView(contents), { release: () => contents.end() })
  }

  async copy(): Promise<EngineCopy> {
    const contents = new Contents(this.#disk.list())
    const bytes = this.#disk.list().reduce((sum, [key, value]) => sum + key.length + value.length, 0)
    for (let written = 0; written < bytes; written += bytesPerFlush) await this.#disk.commit(new Map())
    return Object.assign(new SimulatedView(contents), { bytes, remove: async () => contents.end() })
  }

  close(): Promise<void> {
    return Promise.resolve()
  }
}

/** Values that are released with their reader, or with the process. */
class Contents {
  #values: Map<string, Uint8Array> | undefined

  constructor(values: ReturnType<Disk['list']>) {
    this.#values = new Map(values)
  }

  get(key: string): Uint8Array | undefined {
    return this.#present().get(key)
  }

  list(prefix = ''): ReturnType<Disk['list']> {
    const found = [...this.#present()].filter(([key]) => key.startsWith(prefix))
    return found.toSorted(([one], [other]) => (one < other ? -1 : 1))
  }

  end(): void {
    this.#values = undefined
  }

  #present(): Map<string, Uint8Array> {
    if (this.#values === undefined) throw new StoreError('failed', 'This state of a store is read no longer.')
    return this.#values
  }
}

function writerTo(change: (key: string, bytes: Uint8Array | undefined) => unknown): EngineWriter {
  return {
    putRecord: (name, bytes) => change(recordKey(name), bytes),
    removeRecord: (name) => change(recordKey(name), undefined),
    putBlock: (last, bytes) => change(logKey(last), bytes),
    removeBlock: (last) => change(logKey(last), undefined),
    putValue: (generation, key, value) => change(spaceKey(generation, key), value),
    removeValue: (generation, key) => change(spaceKey(generation, key), undefined),
  }
}

const logPrefix = 'log/'

const spacePrefix = 'space/'

function recordKey(name: RecordName): string {
  return `raft/${name}`
}

/** Keys sort like their indexes: 16 digits hold every safe integer. */
function logKey(index: number): string {
  return logPrefix + String(index).padStart(16, '0')
}

function spaceKey(generation: number, key: string): string {
  return `${spacePrefix}${generation}/${key}`
}

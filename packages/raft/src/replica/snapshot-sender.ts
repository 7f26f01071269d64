import type { Clock } from '@verdict/runtime'
import type { Effect } from '../core/leader/effect.ts'
import type { Event } from '../core/leader/event.ts'
import type { RaftEvent } from '../core/leader/observer-event.ts'
import type { LogIndex, ReplicaId } from '../core/log/entry.ts'
import type { LogStore, SnapshotReader } from '../store/store.ts'

/**
 * Most snapshots on disk at a time. Followers share one, as long as the log continues from it. The second is for followers that need one
 * later, while the first is still sent over a slow link.
 */
const maxSnapshots = 2

/** Delay before a snapshot is retried that could not be written. The disk may be full, and each attempt reads the whole store. */
const pauseAfterFailureMs = 10_000

type ReadSnapshot = Effect & { readonly kind: 'readSnapshot' }

interface Snapshot {
  readonly reader: SnapshotReader
  readonly followers: Set<ReplicaId>
}

export interface SnapshotListener {
  enqueue(event: Event): void
  emit(event: RaftEvent): void
  fail(error: unknown): void
}

/** Manages the snapshots that a leader sends. Each is written once, read by every follower at its own pace, and removed when none needs it. */
export class SnapshotSender {
  /** Size of the last snapshot; infinite before the first. */
  lastBytes: number = Number.POSITIVE_INFINITY
  readonly #store: LogStore
  readonly #maxChunkBytes: number
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #listener: SnapshotListener
  #snapshots: readonly Snapshot[] = []
  /** The snapshot that is being written, which includes at least the entries up to `index`, and the followers that wait for it. */
  #writing: { readonly index: LogIndex; readonly followers: Map<ReplicaId, ReadSnapshot> } | undefined
  #notBeforeMs = Number.NEGATIVE_INFINITY

  constructor(store: LogStore, maxChunkBytes: number, clock: Pick<Clock, 'nowMs'>, listener: SnapshotListener) {
    this.#store = store
    this.#maxChunkBytes = maxChunkBytes
    this.#clock = clock
    this.#listener = listener
  }

  /** Followers that have received their snapshot need the log after this index. */
  get oldestIndex(): LogIndex | undefined {
    const indexes = this.#snapshots.map(({ reader }) => reader.header.index)
    if (this.#writing !== undefined) indexes.push(this.#writing.index)
    return indexes.length === 0 ? undefined : (Math.min(...indexes) as LogIndex)
  }

  /** Reads the next values for a follower, or starts a snapshot for it. */
  read(effect: ReadSnapshot): void {
    const { to } = effect
    const snapshot = this.#snapshots.find(({ followers }) => followers.has(to)) ?? this.#newest()
    if (snapshot !== undefined) this.#send(snapshot, effect)
    else if (this.#writing !== undefined) this.#writing.followers.set(to, effect)
    else if (this.#snapshots.length < maxSnapshots && this.#clock.nowMs() >= this.#notBeforeMs) this.#write(effect)
  }

  release(to: ReplicaId): void {
    this.#writing?.followers.delete(to)
    for (const { reader, followers } of this.#snapshots)
      if (followers.delete(to) && followers.size === 0) reader.release()
    this.#snapshots = this.#snapshots.filter(({ followers }) => followers.size > 0)
  }

  /** Returns the newest snapshot from which the log continues. */
  #newest(): Snapshot | undefined {
    return this.#snapshots.findLast(({ reader }) => reader.header.index >= this.#store.base.index)
  }

  #send(snapshot: Snapshot, { to, after, maxBytes }: ReadSnapshot): void {
    const { reader, followers } = snapshot
    followers.add(to)
    const values = reader.read(after, Math.min(maxBytes, this.#maxChunkBytes))
    this.#listener.enqueue({ kind: 'snapshotRead', to, header: reader.header, after, ...values })
  }

  #write(effect: ReadSnapshot): void {
    const followers = new Map([[effect.to, effect]])
    this.#writing = { index: this.#store.state.appliedIndex, followers }
    open(this.#store)
      .then(
        (reader) => this.#written(reader, followers),
        (error: Error) => {
          this.#writing = undefined
          this.#notBeforeMs = this.#clock.nowMs() + pauseAfterFailureMs
          this.#listener.emit({ kind: 'snapshotFailed', error })
        },
      )
      .catch((error: unknown) => this.#listener.fail(error))
  }

  #written(reader: SnapshotReader, waiting: ReadonlyMap<ReplicaId, ReadSnapshot>): void {
    this.#writing = undefined
    this.lastBytes = reader.bytes ?? Number.POSITIVE_INFINITY
    if (waiting.size === 0) {
      reader.release()
      return
    }
    const snapshot = { reader, followers: new Set<ReplicaId>() }
    this.#snapshots = [...this.#snapshots, snapshot]
    for (const effect of waiting.values()) this.#send(snapshot, effect)
  }
}

async function open(store: LogStore): Promise<SnapshotReader> {
  return store.writeSnapshot === undefined ? store.openSnapshot() : await store.writeSnapshot()
}

import type { Clock } from '@verdict/runtime'
import type { Effect } from '../core/leader/effect.ts'
import type { Event } from '../core/leader/event.ts'
import type { RaftEvent } from '../core/leader/observer-event.ts'
import type { LogIndex, ReplicaId } from '../core/log/entry.ts'
import type { LogStore, StateImageReader } from '../store/store.ts'

/**
 * The maximum number of state images on disk. Followers share one state image as long as the log still continues from
 * it. The second is for followers that need one later, while the first is still being sent over a slow link.
 */
const maxStateImages = 2

/**
 * How long to wait after a state image could not be written. The disk may be full, and each attempt reads the whole
 * store.
 */
const pauseAfterFailureMs = 10_000

type ReadStateImage = Effect & { readonly kind: 'readStateImage' }

interface StateImage {
  readonly reader: StateImageReader
  readonly followers: Set<ReplicaId>
}

export interface StateImageListener {
  enqueue(event: Event): void
  emit(event: RaftEvent): void
  fail(error: unknown): void
}

/**
 * Manages the state images that a leader sends. Each is written once, read by every follower at its own pace, and
 * removed when no follower needs it.
 */
export class StateImageSender {
  /** Size of the last state image; infinite before the first. */
  lastBytes: number = Number.POSITIVE_INFINITY
  readonly #store: LogStore
  readonly #maxChunkBytes: number
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #listener: StateImageListener
  #stateImages: readonly StateImage[] = []
  /**
   * The state image that is being written, which includes at least the entries up to `index`, and the followers that
   * wait for it.
   */
  #writing: { readonly index: LogIndex; readonly followers: Map<ReplicaId, ReadStateImage> } | undefined
  #notBeforeMs = Number.NEGATIVE_INFINITY

  constructor(store: LogStore, maxChunkBytes: number, clock: Pick<Clock, 'nowMs'>, listener: StateImageListener) {
    this.#store = store
    this.#maxChunkBytes = maxChunkBytes
    this.#clock = clock
    this.#listener = listener
  }

  /** The index of the oldest state image. Its followers will need the log after this index. */
  get oldestIndex(): LogIndex | undefined {
    const indexes = this.#stateImages.map(({ reader }) => reader.header.index)
    if (this.#writing !== undefined) indexes.push(this.#writing.index)
    return indexes.length === 0 ? undefined : (Math.min(...indexes) as LogIndex)
  }

  /** Reads the next values for a follower, or starts a state image for it. */
  read(effect: ReadStateImage): void {
    const { to } = effect
    const stateImage = this.#stateImages.find(({ followers }) => followers.has(to)) ?? this.#newest()
    if (stateImage !== undefined) this.#send(stateImage, effect)
    else if (this.#writing !== undefined) this.#writing.followers.set(to, effect)
    else if (this.#stateImages.length < maxStateImages && this.#clock.nowMs() >= this.#notBeforeMs) this.#write(effect)
  }

  release(to: ReplicaId): void {
    this.#writing?.followers.delete(to)
    for (const { reader, followers } of this.#stateImages)
      if (followers.delete(to) && followers.size === 0) reader.release()
    this.#stateImages = this.#stateImages.filter(({ followers }) => followers.size > 0)
  }

  /** Returns the newest state image from which the log continues. */
  #newest(): StateImage | undefined {
    return this.#stateImages.findLast(({ reader }) => reader.header.index >= this.#store.base.index)
  }

  #send(stateImage: StateImage, { to, after, maxBytes }: ReadStateImage): void {
    const { reader, followers } = stateImage
    followers.add(to)
    const values = reader.read(after, Math.min(maxBytes, this.#maxChunkBytes))
    this.#listener.enqueue({ kind: 'stateImageRead', to, header: reader.header, after, ...values })
  }

  #write(effect: ReadStateImage): void {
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

  #written(reader: StateImageReader, waiting: ReadonlyMap<ReplicaId, ReadStateImage>): void {
    this.#writing = undefined
    this.lastBytes = reader.bytes ?? Number.POSITIVE_INFINITY
    if (waiting.size === 0) {
      reader.release()
      return
    }
    const stateImage = { reader, followers: new Set<ReplicaId>() }
    this.#stateImages = [...this.#stateImages, stateImage]
    for (const effect of waiting.values()) this.#send(stateImage, effect)
  }
}

async function open(store: LogStore): Promise<StateImageReader> {
  return store.writeSnapshot === undefined ? store.openSnapshot() : await store.writeSnapshot()
}

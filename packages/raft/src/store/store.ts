import type { ConsensusName, Entry, HardState, LogIndex, ReplicaId, Term } from '../core/log/entry.ts'
import type { PlacedMembership } from '../core/log/membership.ts'
import type { SpaceValues, StagedChunk, StagedStateImage, StateImageHeader } from '../core/log/state-image.ts'
import type { LogSizes } from './log-sizes.ts'

/**
 * The group and replica that a store belongs to. It is written when the store is created, and checked each time the
 * store is opened.
 */
export interface StoreIdentity {
  /** The name of the group. It must be unique, even compared with earlier groups that this one replaces. */
  readonly group: string
  /** The id of the replica that owns the store: 1 to 64 printable characters, excluding spaces, `.`, `*` and `>`. */
  readonly replica: ReplicaId
  /**
   * The initial members of the group, which must be an odd number. Pass an empty list for a replica that joins later.
   */
  readonly members: readonly ReplicaId[]
  /**
   * The consensus algorithm, `raft` or `paxos`. It cannot be changed later. A Paxos group cannot change its members.
   * @default the store's; `raft` for a new one
   */
  readonly consensus?: ConsensusName | undefined
}

/** The small values that a store holds. */
export interface StoredState {
  readonly hardState: HardState
  /** The space has the changes of all entries up to here. */
  readonly appliedIndex: LogIndex
  /** The membership at that index. */
  readonly membership: PlacedMembership
}

/**
 * The position directly before the log's first entry. The log was compacted up to here, or replaced by a state image.
 */
export interface LogBase {
  readonly index: LogIndex
  readonly term: Term
}

/** One atomic write. */
export interface StoreBatch extends StoredState {
  /** These entries replace the log from the index of the first entry on. */
  readonly entries: readonly Entry[]
  /** Changes of the state space; undefined removes a key. */
  readonly changes: ReadonlyMap<string, Uint8Array | undefined>
  /** Deletes entries up to here, at most `maxCompactedPerWrite`. All of them must be applied. */
  readonly compactTo?: LogIndex | undefined
  readonly chunk?: StagedChunk | undefined
  /** The highest `starts` received from each other replica, when one has changed. */
  readonly peerStarts?: ReadonlyMap<ReplicaId, number> | undefined
}

/** The maximum number of entries that one write compacts, so that each write stays short. */
export const maxCompactedPerWrite = 1024

/**
 * The interface of a replica's store, which holds the log, the term, the vote and the state machine's data. Only one
 * replica can have it open at a time, and only the replica and group for which it was created.
 */
export interface LogStore {
  /** The replica that the store belongs to. A store without it is accepted for any replica. */
  readonly replica?: ReplicaId
  /** The first members of the group; empty if this replica joined later. */
  readonly members?: readonly ReplicaId[]
  /** The consensus algorithm of the group. The default is `raft`. */
  readonly consensus?: ConsensusName | undefined
  /**
   * Identifies this run, and distinguishes it from runs on copies of the store. An earlier run has a lower number.
   * Undefined if the store cannot be copied.
   */
  readonly run?: number | undefined
  /** The records on disk. */
  readonly state: StoredState
  readonly base: LogBase
  /** Index of the last entry on disk, or of the base when there is none. */
  readonly lastIndex: LogIndex
  readonly sizes: LogSizes
  readonly staged: StagedStateImage | undefined
  /**
   * The age of the store. It grows with each start that writes, and with each write of the term, the vote, applied
   * entries, or entries that replace others. It reveals older copies, because a store always has on disk every promise
   * that was sent with its age.
   */
  readonly starts: number
  /** The highest `starts` received from each other replica. */
  readonly peerStarts: ReadonlyMap<ReplicaId, number>
  /**
   * Returns entries on disk, starting at `from`, which must be after the base. It returns as many as the limits allow,
   * but at least one if there is one.
   * @throws StoreError `damaged` if an entry is corrupt.
   */
  read(from: LogIndex, maxEntries: number, maxBytes: number): readonly Entry[]
  /**
   * Returns the term in which the entry at `index` was first proposed. Returns undefined unless the entry is on disk or
   * is the base.
   */
  termAt(index: LogIndex): Term | undefined
  /** Returns the value of a key of the state space on disk. */
  get(key: string): Uint8Array | undefined
  /** Like `StateSpace.list`, but for the space on disk. */
  list(prefix: string, limit: number, after?: string): readonly (readonly [key: string, value: Uint8Array])[]
  /**
   * Writes a batch atomically. Only one write or installation may run at a time. The promise resolves once the batch is
   * on the device and would survive a power cut. If it rejects, the batch may or may not have been written, and the
   * store accepts no further write. With `isSynchronous`, a store with a fast disk may block the thread during the
   * write, which saves two thread switches.
   * @throws StoreError `full` or `failed`, by rejection, if the disk is full or broken.
   */
  write(batch: StoreBatch, isSynchronous?: boolean): Promise<void>
  /**
   * Atomically replaces the space with the staged state image, which must be complete, and starts an empty log after
   * it. In other respects it behaves like `write`. The replaced data is deleted later in small parts, along with other
   * writes.
   */
  install(hardState: HardState, header: StateImageHeader): Promise<void>
  /**
   * Returns a reader of the current space on disk. The store may end the reader after a long time, because it cannot
   * reuse pages that the reader sees.
   */
  openSnapshot(): StateImageReader
  /**
   * Writes the space to a file, which can be read for as long as followers need it, and is removed when the reader is
   * released. If a store lacks this method, `openSnapshot` is used instead.
   * @throws StoreError by rejection, if the file cannot be written, or would take space that the store needs. The store
   * remains usable.
   */
  writeSnapshot?(): Promise<StateImageReader>
  /** Registers a callback that the store awaits before it copies itself for a backup. If it rejects, the copy fails. */
  beforeCopy?(prepare: () => Promise<void>): void
  /** Waits for writes in progress, then closes the files. Open state images end, too. Idempotent. */
  close(): Promise<void>
}

/** A state of the space that later writes do not change. The caller has to release it. */
export interface StateImageReader {
  readonly header: StateImageHeader
  /** Size of all values, if the store knows it. */
  readonly bytes?: number
  /** Returns values after a position, as many as fit into `maxBytes`, but at least one if there is one. */
  read(after: string, maxBytes: number): { readonly values: SpaceValues; readonly done: boolean }
  release(): void
}

import type { LogIndex, ReplicaId, Term } from '../log/entry.ts'

/** An event that is passed to `onEvent`. */
export type RaftEvent =
  /** The replica leads, and has applied everything committed before its term: it is ready to serve. */
  | { readonly kind: 'becameLeader'; readonly term: Term }
  /** Follows each `becameLeader` once. */
  | { readonly kind: 'lostLeadership'; readonly term: Term; readonly why: string }
  | { readonly kind: 'leaderChanged'; readonly term: Term; readonly leader: ReplicaId | undefined }
  | { readonly kind: 'electionStarted'; readonly term: Term }
  /** A majority of the voters has not replied for the shortest election time-out. `lostLeadership` follows. */
  | { readonly kind: 'lostQuorum'; readonly term: Term }
  /** A follower has sent this leader nothing for `silentFollowerMs`. */
  | { readonly kind: 'followerSilent'; readonly replica: ReplicaId; readonly silentMs: number }
  /** A silent follower has sent a message again, and this leader still leads. */
  | { readonly kind: 'followerHeard'; readonly replica: ReplicaId; readonly silentMs: number }
  /** @deprecated No replica emits it since 0.3.0, nor `restEnded`: an idle leader sends heartbeats twice a second. */
  | { readonly kind: 'restBegan' }
  /** @deprecated See `restBegan`. */
  | { readonly kind: 'restEnded'; readonly leader: ReplicaId | undefined }
  /** Another replica leads after a requested transfer. */
  | { readonly kind: 'transferred'; readonly term: Term; readonly leader: ReplicaId }
  /** A change of the membership is committed, and applied here. */
  | {
      readonly kind: 'membershipChanged'
      readonly index: LogIndex
      readonly voters: readonly ReplicaId[]
      readonly learners: readonly ReplicaId[]
    }
  /** This replica was removed from the group. It takes part in nothing any more, and can be stopped for good. */
  | { readonly kind: 'removed'; readonly index: LogIndex }
  /** A follower that needed entries which are compacted has received a state image of everything up to `index`. */
  | { readonly kind: 'snapshotSent'; readonly to: ReplicaId; readonly index: LogIndex }
  /** No state image could be written for followers that need one, for example because the disk is full. The leader retries. */
  | { readonly kind: 'snapshotFailed'; readonly error: Error }
  /** Log and space were replaced by a state image of everything up to `index`. */
  | { readonly kind: 'snapshotInstalled'; readonly index: LogIndex; readonly term: Term }
  /** `entries` entries of the log, up to `index`, were deleted with this write. */
  | { readonly kind: 'compacted'; readonly index: LogIndex; readonly entries: number }
  /** One flush of so many entries, and its duration. */
  | { readonly kind: 'appended'; readonly entries: number; readonly flushMs: number }
  | { readonly kind: 'applied'; readonly index: number; readonly entries: number }
  /** Messages of this replica are ignored: its store is older than its promises. Reported once. */
  | { readonly kind: 'outdatedPeer'; readonly replica: ReplicaId }
  /**
   * A message contradicts what this replica knows for certain, and was dropped. It is forged, or its sender has lost data that it had
   * acknowledged, as with a disk that does not flush.
   */
  | { readonly kind: 'disbelieved'; readonly replica: ReplicaId; readonly why: string }
  /** An invalid message was dropped; `count` of them since the start. */
  | { readonly kind: 'malformed'; readonly subject: string; readonly why: string; readonly count: number }
  /** More messages arrived than one turn processes, and were dropped. `count` of them since the start. */
  | { readonly kind: 'flooded'; readonly count: number }
  /** The replica has stopped after an error. It acknowledges nothing any more, and must be started again. */
  | { readonly kind: 'failed'; readonly error: Error }

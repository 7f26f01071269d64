import type { Entry, LogIndex, ReplicaId, Term } from '../log/entry.ts'
import type { MembershipChange } from '../log/membership.ts'
import type { SpaceValues, StateImageHeader } from '../log/state-image.ts'
import type { Message } from './message.ts'

/** An input to the core. */
export type Event =
  /** Time has passed. `chance` is drawn uniformly from [0, 1), and randomizes the election timeouts. */
  | { readonly kind: 'tick'; readonly elapsedMs: number; readonly chance: number }
  | { readonly kind: 'received'; readonly from: ReplicaId; readonly message: Message }
  /** The write with this number is completely on disk. */
  | { readonly kind: 'persisted'; readonly write: number }
  /** A command to append to the log. `proposal` identifies it in the effects that reply to it. */
  | { readonly kind: 'proposed'; readonly proposal: number; readonly command: Uint8Array }
  /** A requested change of the membership. `proposal` identifies it in the effects that reply to it. */
  | { readonly kind: 'changeProposed'; readonly proposal: number; readonly change: MembershipChange }
  /** A request to hand over to another voter: `to`, or the one with the longest log. */
  | { readonly kind: 'transferRequested'; readonly transfer: number; readonly to: ReplicaId | undefined }
  /** A request to confirm that this replica still leads. */
  | { readonly kind: 'readRequested'; readonly read: number }
  /** Result of the effect `load`: entries that directly follow a position. */
  | {
      readonly kind: 'loaded'
      readonly to: ReplicaId
      readonly prevIndex: LogIndex
      readonly prevTerm: Term
      readonly entries: readonly Entry[]
    }
  /** The alternative result of `load`: the entries after that position were compacted. */
  | { readonly kind: 'compacted'; readonly to: ReplicaId; readonly prevIndex: LogIndex }
  /** Result of `readStateImage`: values that directly follow a position. `done` when they are the last ones. */
  | {
      readonly kind: 'stateImageRead'
      readonly to: ReplicaId
      readonly header: StateImageHeader
      readonly after: string
      readonly values: SpaceValues
      readonly done: boolean
    }
  /** The bus reports no subscriber on the leader's subject. This is a hint, not proof. `chance` is as in `tick`. */
  | { readonly kind: 'leaderUnreachable'; readonly leader: ReplicaId; readonly chance: number }
  /** A write that includes the applied state and the store ages of other replicas is due now. */
  | { readonly kind: 'fullWriteRequested' }
  /** All members run a version that understands quiescence. */
  | { readonly kind: 'restPermitted' }
  /**
   * The replica should stop. If it was the leader until now (`hasLed`), it has already applied everything that it
   * acknowledged.
   */
  | { readonly kind: 'shutdownRequested'; readonly hasLed: boolean }

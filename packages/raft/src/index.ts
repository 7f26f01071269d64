export { InvariantError } from '@verdict/runtime/internal'
export type { RaftEvent } from './core/leader/observer-event.ts'
export { defaultSettings, type RaftSettings } from './core/leader/settings.ts'
export type { Entry, HardState, LogIndex, ReplicaId, Term } from './core/log/entry.ts'
export { ConfigurationError, MalformedMessageError, StoreError, type StoreErrorCode } from './core/log/errors.ts'
export type { Membership, MembershipChange, PlacedMembership } from './core/log/membership.ts'
export type { StateMachine, StateSpace } from './core/log/space.ts'
export {
  CommandTooLargeError,
  MembershipError,
  NotLeaderError,
  OverloadedError,
  ProposalUncertainError,
  TransferError,
} from './replica/errors.ts'
export {
  type FollowerStatus,
  type RaftStatus,
  type Replica,
  type ReplicaOptions,
  startReplica,
} from './replica/replica.ts'
export { copyLmdbStore, succeedLmdbStore } from './store/lmdb/copy.ts'
export { identifyLmdbStore, initLmdbStore, type LmdbStoreOptions, openLmdbStore } from './store/lmdb/store.ts'
export type { SuccessorStore } from './store/restored-store.ts'
export type { LogStore, StoreBatch, StoredState, StoreIdentity } from './store/store.ts'

export type {
  LmdbClock,
  LmdbEntry,
  LmdbListOptions,
  LmdbOptions,
  LmdbResource,
  LmdbSession,
  LmdbStore,
} from '@verdict/lmdb'
export {
  LmdbBrokenError,
  LmdbLimitError,
  LmdbReadOnlyError,
  LockDeadlockError,
  LockTimeoutError,
  lmdb,
} from '@verdict/lmdb'

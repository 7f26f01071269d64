import type { Payload, Reason, TraceContext } from '@verdict/protocol'
import type { BranchKey, CommitResult, PrepareResult, ReadOnlyResult } from '../core/row.ts'
import type { KeyClaim, NewKey } from './idempotency-keys.ts'
import type { NewCall } from './new-call.ts'
import type { BranchSnapshot } from './snapshot.ts'

/** The functions that a branch calls around each statement of user code that may read or write data. */
export interface StatementHooks {
  /**
   * If it returns a promise, the statement and all later ones must not reach the store until the promise has resolved.
   * If the promise rejects, the statement fails with that error, and the instance rolls the branch back.
   */
  beforeStatement(): Promise<void> | undefined
  /** Call it before user code gets the statement's result or error. */
  afterStatement(): void
}

/** The state of a branch before a call. At most one of the methods is called, after that call. Neither rejects. */
export interface CallSavepoint {
  /** Keeps the work since the savepoint. */
  release(): Promise<void>
  /**
   * Undoes the writes since the savepoint, also after a failed statement. Earlier writes and locks stay, and a
   * serializable branch still guards all that it has read. Returns false unless all of that is certain, and then only
   * `rollback` follows.
   */
  rollBack(): Promise<boolean>
}

/**
 * An open branch of a resource. `endReadOnly`, `prepare` and `commit` are called only while no operation is running.
 * `rollback` may be called at any time.
 */
export interface OpenBranch<Session extends object> {
  /**
   * The object that operations use, for example `{ sql }` with a connection inside the local transaction. It is a plain
   * object whose properties are copied into the operation's context. After `prepare`, `commit` or `rollback` it must
   * reject every request, because an operation may still be running or may have left a statement behind. No statement
   * of user code may reach the store outside the branch.
   *
   * The branch must be refused while a request to its session is pending, or has failed without being awaited. An
   * operation that forgets an `await` therefore never commits half of its work. `SessionWork` tracks this.
   */
  readonly session: Session
  /**
   * Whether the branch is known to have written, without asking the store. It saves a call of `endReadOnly` that would
   * return `written`, and lets Verdict refuse a successful response before the commit.
   * @default false
   */
  readonly hasWritten?: boolean
  /**
   * Whether the branch reads the store as it was at its first query, without locks, because that is the level of its
   * pool. A transaction with two such branches aborts unless it has the option `isolationLevel`.
   */
  readonly keepsReadView?: boolean
  /**
   * Whether the branch locks what it reads, because that is the level of its pool. Such locks do not protect a read
   * view elsewhere, so a transaction with both kinds of branches aborts too.
   */
  readonly locksReads?: boolean
  /**
   * Returns why the reads of a serializable branch cannot be trusted, even if one of its statements has failed. It is
   * called at most once, perhaps while an operation runs, and only `rollback` follows. Never rejects. A store whose
   * locks last as long as this object does not need the method.
   */
  validate?(): Promise<Reason | undefined>
  /**
   * Whether `endReadOnly` of a serializable branch would not return `written`. The branch stays open. It is called at
   * most once, after the last operation. Never rejects. Without this method, such a branch is always prepared.
   */
  confirmReadOnly?(): Promise<boolean>
  /**
   * Whether the branch has changed data. Locks do not count. If a branch is opened without `readOnly`, this method is
   * called after each operation while all so far are declared read-only. It must not take a read view. Never rejects.
   * @default such an operation can write
   */
  hasChangedData?(): Promise<boolean>
  /**
   * Lets the instance delay statements until the store shows earlier commits. It is called at most once, before the
   * session is used. Without it, the branch waits before each operation, but not again after that operation's own
   * calls. A store therefore needs this method unless it reports `readsWaitForPrepared`.
   */
  watchStatements?(hooks: StatementHooks): void
  /**
   * Sets a savepoint before a call in `allowRefusal` (rule C8). The session is used without waiting for the store. If a
   * resource lacks this method, every refusal aborts the transaction.
   */
  savepoint?(): CallSavepoint
  /**
   * Whether it is certain that a commit of the branch would change nothing. It is called between operations, which may
   * still write afterwards. Never rejects. If a resource lacks this method, a call that has used the branch cannot be
   * undone.
   */
  confirmUnchanged?(): Promise<boolean>
  /**
   * Makes the branch a snapshot. It is called at most once, before any operation. If a resource lacks this method, the
   * participant refuses snapshots.
   */
  snapshot?(): BranchSnapshot
  /**
   * Claims an idempotency key, without waiting for another branch. It is called at most once, before the session is
   * used, and must not change what the session can do afterwards, such as choosing its isolation level. It sees every
   * key that was committed before the call. The claim ends with the branch, or lasts until `finish` if the branch is
   * prepared with the key. A key is `stored` only once it is durable, also on a synchronous standby. If a resource
   * lacks this method, the participant refuses keys.
   */
  claimKey?(hash: string): Promise<KeyClaim>
  /**
   * Ends the branch if it has only read, so that another branch of the transaction can commit in one phase (rule R9).
   * It is called at most once, after the last operation. `prepare`, `commit` or `rollback` may follow.
   * `read-only`: returned in exactly the cases in which `prepare` with a plain note would return it. The branch has
   * ended, and its locks are released. `written`: the branch stays open and keeps its locks.
   * `refused`: the branch has certainly been rolled back.
   * If a resource lacks this method, all its branches are assumed to have written.
   */
  endReadOnly?(): Promise<ReadOnlyResult>
  /**
   * Makes the effects and the row durable, or ends the branch. It is called at most once, after the last operation.
   * `prepared`: the effects and the row are durable and outlive this process. Locks are held until `finish`.
   * `read-only`: nothing was written. The branch has ended, its locks are released, and no row is stored. This is not
   * allowed if the note has `serializable`, or if a lock must outlast the vote (rule R7). That applies to locks that
   * were taken in order to write, and to all locks if the note has `othersMayLock`. `refused`: the branch has certainly
   * been rolled back.
   * `exists`: a row or a prepared branch with this id already exists. This branch was rolled back. Call `look` next.
   * `expired`: neither exists, and the id is at or below the floor. This branch was rolled back. `busy`: a row with
   * this id is being written elsewhere, or it is unknown whether the branch was prepared. This object can no longer be
   * used. If the branch was prepared, `inDoubt` and `look` will show it. The resource never rolls it back
   * automatically.
   */
  prepare(note: BranchNote): Promise<PrepareResult>
  /**
   * Commits in one phase (rule R9). The effects and a `committed` row with the mode `lone` are written in the local
   * transaction of the branch, with one flush. It is called at most once, after the last operation, instead of
   * `prepare`.
   * `committed`: the effects and the row are durable, and the locks are released.
   * `read-only`: nothing was written. The branch has ended, its locks are released, and no row is stored. This is not
   * allowed with `rowAlways`. `refused`: the branch has certainly been rolled back.
   * `exists`: a row or a prepared branch with this id already exists. This branch was rolled back. Call `look` next.
   * `expired`: neither exists, and the id is at or below the floor. This branch was rolled back. `busy`: a row with
   * this id is being written elsewhere, or it is unknown whether the commit succeeded. This object can no longer be
   * used. `tombstone` resolves the doubt: it returns `busy` while the commit may still happen, `exists` after the
   * commit (`expired` once its row was deleted), and `done` only if the commit will never happen.
   */
  commit(note: CommitNote): Promise<CommitResult>
  /**
   * Rolls the branch back. An operation may still be running in it, and its current statement may complete first.
   * Resolves when the locks are released. Idempotent, never rejects, and harmless after `prepare` and `commit`.
   */
  rollback(): Promise<void>
}

/** The data that a resource stores with a branch when it prepares the branch. */
export interface BranchNote extends BranchKey {
  /** The results of the operations of a one-shot transaction, which are needed to repeat votes and acknowledgements. */
  readonly results?: readonly Payload[]
  readonly trace?: TraceContext
  /**
   * The deferred calls of the branch. They are written with its row, and exist if and only if the branch commits. A
   * branch with calls is therefore never `read-only`.
   */
  readonly calls?: readonly NewCall[]
  /**
   * The idempotency key of the branch. It exists if and only if the branch commits, so a branch with a key is never
   * `read-only`. If another branch has committed or prepared the same hash, this one is `refused` with the code
   * `idempotency-key-taken`, even without any claim.
   */
  readonly idempotencyKey?: NewKey
  /** The branch is prepared even if it wrote nothing, and keeps its locks until `finish` (rule R7). */
  readonly serializable?: true
  /**
   * Set in a one-shot transaction, whose other branches may still take locks. What this branch read under a lock is
   * valid only while the lock is held, so a branch with locks is prepared even if it wrote nothing (rule R7).
   */
  readonly othersMayLock?: true
}

/** The data that a resource stores with a branch when it commits the branch in one phase. */
export interface CommitNote extends BranchNote {
  /** Whether to store a row even if the branch wrote nothing, because it might write if it runs again (rule R9). */
  readonly rowAlways: boolean
}

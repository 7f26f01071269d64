/** Verdict's own statements, as their spans name them. */
export const operations = {
  /** The branch becomes durable. */
  prepare: { name: 'PREPARE TRANSACTION' },
  /** The outcome is applied. */
  commitPrepared: { name: 'COMMIT PREPARED' },
  /** The outcome is applied. */
  rollbackPrepared: { name: 'ROLLBACK PREPARED' },
  /** A one-phase commit, with its row. */
  commit: { name: 'COMMIT' },
  /** The branch ends without having been prepared, or has only read. */
  rollback: { name: 'ROLLBACK' },
  /** The branch's row in the journal, or its tombstone. */
  insertRow: { name: 'INSERT', collection: 'verdict.branch' },
  /** What the journal has of a branch. */
  selectRow: { name: 'SELECT', collection: 'verdict.branch' },
  /** Whether a branch is prepared. */
  selectPrepared: { name: 'SELECT', collection: 'pg_prepared_xacts' },
  /** Whether the branch wrote anything. */
  inspect: { name: 'SELECT' },
} as const

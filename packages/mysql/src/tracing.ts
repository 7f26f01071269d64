/** Verdict's own statements, as their spans name them. */
export const operations = {
  /** The branch becomes durable. */
  prepare: { name: 'XA PREPARE' },
  /** The outcome is applied, or a one-phase commit. */
  commit: { name: 'XA COMMIT' },
  /** The outcome is applied, or the branch ends without having been prepared. */
  rollback: { name: 'XA ROLLBACK' },
  /** The branch's row in the journal, or its tombstone. */
  insertRow: { name: 'INSERT', collection: 'verdict_branch' },
  /** The look-up of a branch's row in the journal. */
  selectRow: { name: 'SELECT', collection: 'verdict_branch' },
  /** The look-up of an idempotency key. */
  selectKey: { name: 'SELECT', collection: 'verdict_idempotency_key' },
  /** The branch's idempotency key, with its value. */
  insertKey: { name: 'INSERT', collection: 'verdict_idempotency_key' },
  /** Which branches are prepared. */
  selectPrepared: { name: 'XA RECOVER' },
} as const

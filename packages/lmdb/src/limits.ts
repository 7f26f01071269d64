/** LMDB accepts keys of 1,978 bytes at its page size of 4 KiB. This round number leaves room for the name space. */
export const maxKeyBytes = 1024

/** Limit on the writes of one branch. They are written twice, each time in one batch that blocks all others. */
export const maxBranchBytes: number = 8 * 1024 * 1024

/** Limit on the entries of one `list`. Each takes a lock, which is stored with the prepared branch. */
export const maxListed = 1000

/** Default limit on the open and prepared branches. All their writes are in memory. */
export const defaultCapacity = 1024

/**
 * Limit on the open snapshots. LMDB has 126 slots for readers, and if snapshots took them all, every other read would
 * fail.
 */
export const maxSnapshots = 100

/**
 * A backup is written in batches of about this many entries or bytes, so that it blocks the event loop only briefly.
 */
export const backupBatch = { entries: 2000, bytes: 4_194_304 } as const

/** Address space reserved for the file, which avoids early remappings. It grows beyond that by itself. */
export const mapBytes: number = 16 * 1024 * 1024 * 1024

/** Limit on the nesting of a value. It is above any real data, and too low to exhaust the stack. */
export const maxNesting = 1000

/** Pause before a write with an unknown result is repeated. Freeing disk space takes about as long. */
export const msBetweenAttempts = 1000

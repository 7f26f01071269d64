/**
 * The names of a replica's spans and metrics. This package defines its own, because it must not depend on the packages
 * that are built on it.
 */
export const spanNames = {
  /**
   * A root span for one batch of log entries, shared by many transactions. It lasts from sending the batch until a
   * majority and this replica's own disk have it. It is created only if a recorded span is waiting for the batch.
   */
  append: 'append',
  /** The write to the leader's own disk. */
  flush: 'flush',
  /** Replication of the batch, until a majority has it. */
  replicate: 'replicate',
} as const

/** Events on the span that was active when an entry was proposed. */
export const proposerEvents = {
  /** The leader's disk has the entry. */
  flushed: 'flushed',
  /** A majority has the entry. */
  replicated: 'replicated',
} as const

export const spanAttributes = {
  /** Term of the leader. */
  term: 'verdict.term',
  /** Index of the batch's first entry. */
  firstIndex: 'verdict.log.first_index',
  /** Number of entries in the batch. */
  entries: 'verdict.log.entries',
  /** Total size of the batch's commands, in bytes. */
  bytes: 'verdict.log.bytes',
} as const

export const labels = {
  replica: 'verdict.replica',
  limit: 'verdict.limit',
} as const

const durationBounds = [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5]

/** Arguments of a meter: `meter.createHistogram(name, options)`. */
interface MetricDefinition {
  readonly name: string
  readonly options: {
    readonly unit: string
    readonly description: string
    readonly advice?: { readonly explicitBucketBoundaries: number[] }
  }
}

export const metrics: Readonly<
  Record<
    'flush' | 'replication' | 'leaderChanges' | 'leading' | 'silentFollowers' | 'proposalsWaiting' | 'refusals',
    MetricDefinition
  >
> = {
  flush: {
    name: 'verdict.raft.flush.duration',
    options: {
      unit: 's',
      description: 'Duration of one flush of the log.',
      advice: { explicitBucketBoundaries: durationBounds },
    },
  },
  replication: {
    name: 'verdict.raft.replication.duration',
    options: {
      unit: 's',
      description: 'Time from the write of a batch until a majority has it.',
      advice: { explicitBucketBoundaries: durationBounds },
    },
  },
  leaderChanges: {
    name: 'verdict.raft.leader.changes',
    options: { unit: '{change}', description: 'Leader changes that this replica has seen.' },
  },
  leading: {
    name: 'verdict.raft.leading',
    options: {
      unit: '1',
      description: '1 while this replica is the leader. If no replica reports 1, the group has no leader.',
    },
  },
  silentFollowers: {
    name: 'verdict.raft.followers.silent',
    options: { unit: '{replica}', description: 'Replicas that have sent this leader nothing for 5 seconds.' },
  },
  proposalsWaiting: {
    name: 'verdict.raft.proposals.waiting',
    options: { unit: '{proposal}', description: 'Proposals that are not yet applied on this replica.' },
  },
  refusals: {
    name: 'verdict.limit.refusals',
    options: { unit: '{refusal}', description: 'Refusals because a limit was reached.' },
  },
}

import type { ConsensusName } from '../../../packages/raft/src/core/log/entry.ts'

/**
 * One figure of each algorithm, as it is printed, and of etcd where that is
 * measured, too.
 */
export type Figures = Readonly<Record<ConsensusName, string> & Partial<Record<'etcd', string>>>

/** Options of all comparisons. Each uses some of them. */
export interface ComparisonOptions {
  /** Any replica may be the one that reaches the others, not only one that lacks entries. */
  readonly any: boolean
  /** Entries that the leader has sent when it dies, and that are not known to be committed. */
  readonly open: number
  readonly inFlight: number
  /** The speed of a slow link, in KB per second. */
  readonly rate: number
  /** How far a replica lags, in MB of commands. */
  readonly behind: number
  /** Number of histories. */
  readonly seeds: number
}

/** Measures Raft, then Paxos. */
export async function forEach(measure: (consensus: ConsensusName) => string | Promise<string>): Promise<Figures> {
  return { raft: await measure('raft'), paxos: await measure('paxos') }
}

import type { Digest, Found, ParticipantName, RecordedHazard, TransactionId } from '@verdict/protocol'
import type { Cost, CostCounter, Waits } from './cost.ts'
import { withoutLog } from './log-operations.ts'

/** Information about a committed transaction, as plain data. */
export interface Receipt {
  /** The id of the transaction. You can pass it to `verdict txn show`. */
  readonly id: TransactionId
  /**
   * How the transaction was decided. `'lone'`: a one-phase commit, in which a single participant decided and stored the
   * outcome with its data. `'logged'`: the decision is in the coordinator group's log. `'read-only'`: nothing was
   * written, so there was nothing to decide.
   */
  readonly path: 'lone' | 'logged' | 'read-only'
  /** The names of the participants. In a one-phase commit (`lone`), the first one decided the transaction. */
  readonly participants: readonly ParticipantName[]
  /** The participants that only read and ended before the commit. Absent if there were none. */
  readonly readOnly?: readonly ParticipantName[]
  /**
   * A sentence that explains why this path was taken, used by `explain(receipt)`. Absent if no other path was possible,
   * or if an earlier attempt had already committed the transaction.
   */
  readonly why?: string
  /** A hash that ties the id to the calls that were made. It is `undefined` if there were no calls. */
  readonly digest: Digest | undefined
  /**
   * Whether every participant had applied the commit when the reply arrived. A branch that an operator has resolved
   * counts as applied.
   */
  readonly applied: boolean
  /**
   * Counts of messages, disk flushes and log entries, and timings, used by `explain(receipt)`. It is `undefined` if an
   * earlier attempt had already committed the transaction.
   */
  readonly cost: Cost | undefined
  /** The branches that could not apply the commit, and how operators resolved them. Absent if there were none. */
  readonly hazards?: readonly RecordedHazard[]
  /**
   * The new revision of the settings that the transaction changed. Absent if it changed none, or if an earlier attempt
   * changed them.
   */
  readonly revision?: number
}

/** Returns the receipt of a transaction that has nothing to commit, and is therefore not recorded. */
export function emptyReceipt(id: TransactionId, costs: CostCounter): Receipt {
  const cost = costs.cost({ hops: 0, flushes: 0, logEntries: 0, messages: 0, steps: [] })
  return { id, path: 'read-only', participants: [], digest: undefined, applied: true, cost }
}

/** Adds the explanation to the receipt of a logged commit. Other receipts are unchanged. */
export function withReason(receipt: Receipt, whyLogged: string): Receipt {
  return receipt.path === 'logged' ? { ...receipt, why: whyLogged } : receipt
}

/** Adds the waits of a request to its receipt. */
export function withWaits<T extends { readonly receipt: Receipt }>(result: T, waits: Waits | undefined): T {
  const { receipt } = result
  if (!waits?.size || receipt.cost === undefined) return result
  return { ...result, receipt: { ...receipt, cost: { ...receipt.cost, waits: Object.fromEntries(waits) } } }
}

/** Adds the participants that had only read, and ended before the commit. */
export function withReaders(receipt: Receipt, readers: readonly ParticipantName[]): Receipt {
  if (readers.length === 0) return receipt
  const readOnly = readers.toSorted()
  const participants = [...receipt.participants, ...readOnly]
  // In a one-phase commit, the deciding participant must stay first. Callers find it by that position.
  if (receipt.path !== 'lone') return { ...receipt, participants: participants.toSorted(), readOnly }
  return { ...receipt, participants, readOnly, why: `${readOnly.join(', ')} had only read` }
}

/** The receipt of a transaction that was found committed in the group's records. */
export function receiptOf(found: Extract<Found, { kind: 'recorded' }>): Receipt {
  return {
    id: found.id,
    path: found.onePhase ? 'lone' : 'logged',
    participants: withoutLog(found.branches).map(({ participant }) => participant),
    digest: found.digest,
    applied: found.settled,
    cost: undefined,
    ...hazardsField(found.hazards),
  }
}

/**
 * Describes a receipt in words: the path that was taken, messages, flushes, and where the time went.
 *
 * ```
 * lone at payments: 8 messages (4 in series after the commit request), 1 flush, no log entry, 3.2 ms
 *   calls        1.4 ms
 *   commit       0.9 ms
 *   on the way   0.9 ms
 * payments decided it, because orders had only read.
 * ```
 */
export function explain(receipt: Receipt): string {
  const { path, participants, why, cost } = receipt
  const deciding = path === 'lone' ? participants.slice(0, 1) : participants
  const where = participants.length === 0 ? path : `${path} at ${deciding.join(', ')}`
  if (cost === undefined) return `${where}: committed by an earlier run, whose cost is not known`
  const { messages, hops, flushes, logEntries, totalMs, steps } = cost
  const counts = [
    `${pluralize(messages, 'message')} (${hops} in series after the commit request)`,
    pluralize(flushes, 'flush', 'flushes'),
    pluralize(logEntries, 'log entry', 'log entries'),
    milliseconds(totalMs),
  ]
  const width = Math.max(...steps.map(({ name }) => name.length))
  const lines = steps.map(({ name, ms }) => `  ${name.padEnd(width)}  ${milliseconds(ms)}`)
  const waits = Object.entries(cost.waits ?? {}).map(([cause, ms]) => `It waited ${milliseconds(ms)} (${cause}).`)
  const reason =
    why === undefined ? [] : [`${path === 'lone' ? deciding.join() : 'The log'} decided it, because ${why}.`]
  return [`${where}: ${counts.join(', ')}`, ...lines, ...waits, ...reason].join('\n')
}

function pluralize(count: number, singular: string, plural = `${singular}s`): string {
  return count === 0 ? `no ${singular}` : `${count} ${count === 1 ? singular : plural}`
}

function milliseconds(ms: number): string {
  return `${ms.toFixed(1)} ms`
}

/**
 * Returns the `hazards` field of a receipt. These hazards are resolved, because an open one causes
 * `CommittedWithHazards`.
 */
export function hazardsField(hazards: readonly RecordedHazard[]): Pick<Receipt, 'hazards'> {
  return hazards.length === 0 ? {} : { hazards }
}

import type { Digest, Found, ParticipantName, RecordedHazard, TransactionId } from '@verdict/protocol'
import type { Cost, CostCounter } from './cost.ts'
import { withoutLog } from './log-operations.ts'

/** What is known of a committed transaction. Plain data. */
export interface Receipt {
  /** The id, as `verdict txn show` takes it. */
  readonly id: TransactionId
  /**
   * `'lone'`: its one participant decided it, and keeps the outcome with its data. `'logged'`: the group's log has the decision. `'read-only'`: there
   * was nothing to decide.
   */
  readonly path: 'lone' | 'logged' | 'read-only'
  /** Their names. Of a `lone` transaction the first one has decided it. */
  readonly participants: readonly ParticipantName[]
  /** Those of them that had only read, and ended before the commit; absent when there were none. */
  readonly readOnly?: readonly ParticipantName[]
  /** Why this path was taken, in words, for `explain(receipt)`; absent when there was no other, or an earlier run had committed it. */
  readonly why?: string
  /** Binds the id to the calls; undefined when nothing was called. */
  readonly digest: Digest | undefined
  /** Whether every participant had applied it when the reply came. What an operator has resolved counts as applied. */
  readonly applied: boolean
  /** Messages, flushes, log entries and times, for `explain(receipt)`; undefined when an earlier run had committed it. */
  readonly cost: Cost | undefined
  /** What participants could not apply, and how operators resolved it; absent when there was nothing. */
  readonly hazards?: readonly RecordedHazard[]
  /** Revision of the settings that it changed; absent when it changed none, or an earlier run did. */
  readonly revision?: number
}

/** The receipt of a transaction that called no participant. Nothing is recorded of it. */
export function emptyReceipt(id: TransactionId, costs: CostCounter): Receipt {
  const cost = costs.cost({ hops: 0, flushes: 0, logEntries: 0, messages: 0, steps: [] })
  return { id, path: 'read-only', participants: [], digest: undefined, applied: true, cost }
}

/** Adds why the log has decided the transaction, if it has. */
export function withReason(receipt: Receipt, whyLogged: string): Receipt {
  return receipt.path === 'logged' ? { ...receipt, why: whyLogged } : receipt
}

/** Adds the participants that had only read, and ended before the commit. */
export function withReaders(receipt: Receipt, readers: readonly ParticipantName[]): Receipt {
  if (readers.length === 0) return receipt
  const readOnly = readers.toSorted()
  const participants = [...receipt.participants, ...readOnly]
  // Callers of earlier versions take the first participant of a `lone` transaction for the one that has its outcome: there was only one.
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
 * lone at payments: 8 messages (4 in series after commit was asked for), 1 flush, no log entry, 3.2 ms
 *   calls        1.4 ms
 *   commit       0.9 ms
 *   on the way   0.9 ms
 * payments has decided it, since orders had only read.
 * ```
 */
export function explain({ path, participants, why, cost }: Receipt): string {
  const deciding = path === 'lone' ? participants.slice(0, 1) : participants
  const where = participants.length === 0 ? path : `${path} at ${deciding.join(', ')}`
  if (cost === undefined) return `${where}: committed by an earlier run, whose cost is not known`
  const { messages, hops, flushes, logEntries, totalMs, steps } = cost
  const counts = [
    `${many(messages, 'message')} (${hops} in series after commit was asked for)`,
    many(flushes, 'flush', 'flushes'),
    many(logEntries, 'log entry', 'log entries'),
    milliseconds(totalMs),
  ]
  const width = Math.max(...steps.map(({ name }) => name.length))
  const lines = steps.map(({ name, ms }) => `  ${name.padEnd(width)}  ${milliseconds(ms)}`)
  const reason =
    why === undefined ? [] : [`${path === 'lone' ? deciding.join() : 'The log'} has decided it, since ${why}.`]
  return [`${where}: ${counts.join(', ')}`, ...lines, ...reason].join('\n')
}

function many(count: number, one: string, more = `${one}s`): string {
  return count === 0 ? `no ${one}` : `${count} ${count === 1 ? one : more}`
}

function milliseconds(ms: number): string {
  return `${ms.toFixed(1)} ms`
}

/** Hazards for a receipt. All of them are resolved: an open one makes the commit throw `CommittedWithHazards`. */
export function hazardsField(hazards: readonly RecordedHazard[]): Pick<Receipt, 'hazards'> {
  return hazards.length === 0 ? {} : { hazards }
}

// The journal row, which a branch writes in its own transaction just before it is prepared or committed (see
// branch/branch.ts).
import { randomBytes } from 'node:crypto'
import type { BranchNote, Mode } from '@verdict/participant'
import type { Digest, ParticipantName, Payload, Token, TransactionId } from '@verdict/protocol'
import type { Connection } from '../connection/connection.ts'
import { isFlushing } from '../server/flush-settings.ts'
import { isWritable } from '../server/read-only.ts'
import { passGate } from '../snapshots/gate.ts'
import { operations } from '../tracing.ts'

const branchNameBytes = 10 // enough that random names never collide

/** The prefix of the XA names of a participant's branches. No other XA name begins with it. */
export function branchPrefix(participant: ParticipantName): string {
  return `verdict_${participant}_`
}

/**
 * Creates a name for a branch's XA transaction (rule R14). XA START needs the name before the digest and the token are
 * known, so those are stored in the journal row instead. The name is safe inside SQL quotes.
 */
export function newBranchName(prefix: string): string {
  return `${prefix}${randomBytes(branchNameBytes).toString('hex')}`
}

/**
 * The prefix of the names of transactions that end a deferred call without running it. They have no row in the journal.
 * Instances of 0.13.0 also run their attempts under it.
 */
export function callPrefix(participant: ParticipantName): string {
  return `verdict-call_${participant}_`
}

/** A row of the journal. */
export interface JournalRow {
  readonly id: TransactionId
  readonly state: 'committed' | 'aborted'
  readonly mode: Mode
  readonly digest: Digest
  readonly token: Token | null
  readonly xa: string | null
  readonly history: string | null
  readonly results: string | null
  /** JSON. */
  readonly trace: string | null
  readonly ageMs: number
}

/**
 * Writes the row of a branch in its own transaction. For a one-phase commit the same statement passes the gate of
 * snapshots. Returns how many rows were written: none on a server that is read-only or no longer flushes its commits,
 * or if the gate stayed closed.
 */
export function insertRow(
  connection: Connection,
  participant: ParticipantName,
  { id, digest, token, results, trace }: BranchNote,
  { xa, mode, gate }: { readonly xa: string; readonly mode: Mode; readonly gate: string },
): Promise<number> {
  const encoded = results?.map((value) => Buffer.from(value).toString('base64'))
  const values = [id, participant, mode, digest, token, xa, connection.history, json(encoded), json(trace)]
  return connection.change(
    `insert into ${connection.database}.verdict_branch (id, participant, state, mode, digest, token, xa, history, results, trace)
      select ?, ?, 'committed', ?, ?, ?, ?, ?, ?, ? from dual where ${isWritable(connection.kind)} and (not ? or ${isFlushing})${mode === 'lone' ? ` and ${passGate(gate)}` : ''}`,
    [...values, connection.isDurable],
    operations.insertRow,
  )
}

function json(value: unknown): Buffer | null {
  return value === undefined ? null : Buffer.from(JSON.stringify(value))
}

/** Decodes the results of a one-shot transaction from its journal row. */
export function readResults({ results }: JournalRow): { readonly results?: readonly Payload[] } {
  if (results === null) return {}
  const texts = JSON.parse(results) as readonly string[]
  return { results: texts.map((text) => new Uint8Array(Buffer.from(text, 'base64')) as Payload) }
}

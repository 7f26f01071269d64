import type { CallState, CallTry, ClaimOptions, NewCall } from '@verdict/participant'
import type { CallKey, GroupId, ParticipantName, TraceContext } from '@verdict/protocol'
import {
  type CallOrigin,
  type ClaimedRow,
  type DeletedCall,
  type StoreRequest,
  shownTry,
  storableReason,
  type TakenRow,
  triesAfter,
} from '@verdict/sql'
import type { Connection, InternalValue } from '../connection/connection.ts'
import { errorNumber, errorNumbers } from '../connection/server-error.ts'
import { rowsByKey, type SqlPart } from '../journal/rows-by-key.ts'
import { isWritable } from '../server/read-only.ts'
import { type GapGuard, insertGapGuard } from './gap-guard.ts'
import { findDueCalls, withoutRunningCalls } from './polling.ts'
import { now, timestamp } from './time.ts'

// The table `verdict_call` has one row for each deferred call that is not done. A branch writes it beside its row in
// the journal, and the local transaction that makes the call deletes it. Rows are only locked by their whole key. A
// search that locks may also lock other rows and the gaps between them, for a moment or until the outcome: no session
// could insert calls there, and an attempt would skip its own call.

/** Encodes a string as bytes, because the operation may have changed the session's character set or escaping. */
function bytes(text: string): Buffer {
  return Buffer.from(text)
}

/**
 * Inserts deferred calls. If a restored database forwards a call again, the existing row stays unchanged.
 * @throws what the database throws
 */
export async function insertCalls(
  connection: Connection,
  participant: ParticipantName,
  calls: readonly NewCall[],
  { group, trace }: CallOrigin,
): Promise<void> {
  if (calls.length === 0) return
  const time = `coalesce(?, ${now} + interval ? microsecond)`
  const row = `(?, ?, ?, ?, ?, ?, ${time}, ${time}, ?, ?)`
  const values = calls.flatMap((call): readonly InternalValue[] => {
    const { key, operation, input, at, delayMs, leaseMs = 0, called, undo } = call
    const planned = [at ? timestamp(at) : null, delayMs === undefined ? null : microseconds(delayMs)]
    const isPlanned = called === undefined && (at !== undefined || delayMs !== undefined)
    return [
      ...[participant, key, group, called ?? participant, bytes(operation), Buffer.from(input)],
      ...(isPlanned ? planned : [null, microseconds(leaseMs)]),
      ...planned,
      ...[undo ? Buffer.from(undo) : null, storableTrace(call.trace ?? trace)],
    ]
  })
  await connection.query(
    `insert into ${connection.database}.verdict_call (participant, call_key, group_id, called, operation, input, due, at, otherwise, trace)
      values ${calls.map(() => row).join(', ')} on duplicate key update forgiven = forgiven`,
    values,
  )
}

function microseconds(ms: number): number {
  return Math.round(ms * 1_000)
}

function storableTrace(trace: TraceContext | null | undefined): Buffer | null {
  return trace ? bytes(JSON.stringify(trace)) : null
}

/** How many further due calls a claim considers, because other instances may take the first ones at the same time. */
const spareCandidates = 63

/** Claims up to `count` calls, the earliest first, unless the database is read-only. */
export async function claimCalls(
  connection: Connection,
  participant: ParticipantName,
  { isInterrupted, leaseMs, ...of }: ClaimOptions,
  count: number,
  hasQueueIndex: boolean,
): Promise<readonly ClaimedRow[]> {
  const search = { ...of, isBegun: isInterrupted, limit: count + spareCandidates }
  const find = (): Promise<readonly { key: CallKey }[]> =>
    findDueCalls(connection, participant, search, hasQueueIndex, isWritable(connection.kind))
  const candidates = keysOf(await (isInterrupted ? withoutRunningCalls(connection, find) : find()))
  if (candidates.length === 0) return []
  const isDue = { text: `state = 'waiting' and begun = ? and due <= ${now}`, values: [isInterrupted] }
  return await claimFreeRows(connection, participant, candidates, isDue, count, leaseMs)
}

const setClaimed = `set tries = tries + 1, begun = true, due = ${now} + interval ? microsecond`

/** Claims the first `count` candidates that are not locked and meet the condition. */
async function claimFreeRows(
  connection: Connection,
  participant: ParticipantName,
  candidates: CallKey[],
  condition: SqlPart,
  count: number,
  leaseMs: number,
): Promise<readonly ClaimedRow[]> {
  const locked: ClaimedRow[] = []
  const lock = async (): Promise<void> => {
    while (locked.length < count && candidates.length > 0) {
      const keys = candidates.splice(0, count - locked.length)
      locked.push(...(await lockFreeRows(connection, participant, keys, condition)))
    }
  }
  await connection.readThenWrite(lock, async () => {
    if (locked.length === 0) return
    const { text, values } = rowsByKey('verdict_call', participant, keysOf(locked))
    await connection.query(`update ${text} ${setClaimed}`, [...values, microseconds(leaseMs)])
  })
  return locked.map((row) => ({ ...row, tries: row.tries + 1 }))
}

export function keysOf(rows: readonly { readonly key: CallKey }[]): CallKey[] {
  return rows.map(({ key }) => key)
}

const isNew = { text: `called = participant and state = 'waiting' and tries = 0 and begun = false`, values: [] }

/** Claims the first attempts of calls. A single call needs no lock, because the count of changed rows identifies it. */
export async function claimNewCalls(
  connection: Connection,
  participant: ParticipantName,
  leaseMs: number,
  keys: readonly CallKey[],
): Promise<readonly ClaimedRow[]> {
  if (keys.length > 1) return await claimFreeRows(connection, participant, [...keys], isNew, keys.length, leaseMs)
  const changed = await connection
    .change(
      `update verdict_call force index (primary) ${setClaimed} where participant = ? and call_key = ? and ${isNew.text}`,
      [microseconds(leaseMs), participant, ...keys],
    )
    .catch(ignoreLockTimeout)
  return changed === 1 ? keys.map((key) => ({ key, tries: 1, forgiven: 0 })) : []
}

function ignoreLockTimeout(error: unknown): undefined {
  if (errorNumber(error) !== errorNumbers.lockTimeout) throw error
  return undefined
}

/**
 * Locks the rows of these calls that no other session has locked, until the end of the transaction, and returns their
 * keys. It works at READ COMMITTED, where a row that is gone leaves no locked gap.
 * @param condition the condition of the search, which is checked again because the rows may have changed since
 */
export async function lockFreeCalls(...args: Parameters<typeof lockFreeRows>): Promise<readonly CallKey[]> {
  return keysOf(await lockFreeRows(...args))
}

async function lockFreeRows(
  connection: Connection,
  participant: ParticipantName,
  keys: readonly CallKey[],
  condition: SqlPart,
): Promise<readonly ClaimedRow[]> {
  if (keys.length === 0) return []
  const { text, values } = rowsByKey('verdict_call', participant, keys)
  return await connection.query<ClaimedRow>(
    `select call_key as \`key\`, tries, forgiven from ${text} where ${condition.text} for update skip locked`,
    [...values, ...condition.values],
  )
}

/** SQL that selects the row of a call, unless another attempt has begun. */
function rowOfAttempt(participant: ParticipantName, of: CallTry, columns: string): SqlPart {
  const { state, tries, isBegun } = shownTry(of)
  return {
    text: `select ${columns} from verdict_call force index (primary)
      where participant = ? and call_key = ? and state = ? and tries = ? and begun = ?`,
    values: [participant, of.key, state, tries, isBegun],
  }
}

/**
 * How often an attempt tries again to lock its row. Each further round needs another session to lock the row within a
 * millisecond or so.
 */
export const maxLockRetries = 3

/**
 * Waits for the row of an attempt that `skip locked` has skipped, and returns whether the attempt should try to lock it
 * again. Another instance that has found the same call locks the row for a moment, before it sees that the call is
 * claimed. If the attempt gave up then, the call would count as interrupted. This does not wait for another attempt,
 * which has deleted the row.
 */
export async function waitForRow(connection: Connection, participant: ParticipantName, of: CallTry): Promise<boolean> {
  const { text, values } = rowOfAttempt(participant, of, '1')
  if ((await withoutRunningCalls(connection, () => connection.query(text, values))).length === 0) return false
  return (await connection.query(`${text} for update`, values).catch(ignoreLockTimeout))?.length === 1
}

/**
 * Deletes the row of a call if it can be locked. Otherwise the transaction must end at once, because it may have locked
 * the gap where the row was.
 * @throws what the database throws
 */
export async function deleteCall(
  connection: Connection,
  participant: ParticipantName,
  of: CallTry,
  guard: GapGuard | undefined,
): Promise<DeletedCall | undefined> {
  const { text, values } = rowOfAttempt(
    participant,
    of,
    'cast(operation as binary) as operation, input, trace, group_id as `group`, otherwise as `undo`',
  )
  // With `innodb_snapshot_isolation`, MariaDB would take the transaction's read view here. The operation's first write
  // would then fail if its row had changed since, although the operation has read nothing yet. The setting stays in
  // force for the statements of the operation.
  const prefix = connection.knowsSnapshotIsolation ? 'set statement innodb_snapshot_isolation = off for ' : ''
  if (guard !== undefined) await connection.query(`${prefix}${insertGapGuard}`, [guard.key, guard.participant])
  const lock = `${prefix}${text} for update skip locked`
  const [found] = await connection.query<StoredCall & { readonly group: GroupId }>(lock, values)
  if (found === undefined) return undefined
  await connection.query(
    `${prefix}delete verdict_call from verdict_call force index (primary) where call_key = ? and participant = ?`,
    [of.key, participant],
  )
  return { ...found, ...readCall(found) }
}

export async function deleteCalls(
  connection: Connection,
  participant: ParticipantName,
  keys: readonly CallKey[],
): Promise<void> {
  if (keys.length === 0) return
  const { text, values } = rowsByKey('verdict_call', participant, keys)
  await connection.query(`delete verdict_call from ${text}`, values)
}

/** Columns of a row as the server sends them. */
export interface StoredCall extends Pick<TakenRow, 'input' | 'undo'> {
  readonly operation: Buffer
  readonly trace: string | null
}

export function readCall({ operation, trace }: StoredCall): Pick<TakenRow, 'operation' | 'trace'> {
  return { operation: operation.toString(), trace: readTrace(trace) }
}

export function readTrace(trace: string | null): TraceContext | null {
  return trace === null ? null : (JSON.parse(trace) as TraceContext)
}

export const recordAttempt: StoreRequest<Connection, 'settle'> = async (connection, participant, of, to) => {
  for (let retries = 0; ; retries += 1) {
    if (await recordUnlessLocked(connection, participant, of, to)) return true
    if (retries === maxLockRetries || !(await waitForRow(connection, participant, of))) return false
  }
}

async function recordUnlessLocked(
  connection: Connection,
  participant: ParticipantName,
  of: CallTry,
  to: CallState,
): Promise<boolean> {
  return await connection.transaction(async () => {
    const { text, values } = rowOfAttempt(participant, of, '1')
    if ((await connection.query(`${text} for update skip locked`, values)).length === 0) return false
    const pauseMs = to.state === 'waiting' ? to.pauseMs : 0
    await connection.query(
      `update verdict_call force index (primary) set tries = ?, begun = false, state = ?, reason = ?, due = ${now} + interval ? microsecond
        ${'isPostponed' in to ? ', forgiven = forgiven + 1' : ''}
        ${to.state === 'discarded' ? `, input = '', otherwise = null` : ''}
        where participant = ? and call_key = ?`,
      [
        ...[triesAfter(of, to), to.state, bytes(storableReason(to.reason)), microseconds(pauseMs)],
        ...[participant, of.key],
      ],
    )
    return true
  })
}

/** How many calls one transaction of `changeCalls` changes, so that it holds their locks only for milliseconds. */
const changedAtOnce = 256

/**
 * Changes all calls that match a condition, and returns their number. It skips locked calls, such as running ones.
 * @param change builds the statement that changes the given rows
 */
export async function changeCalls(
  connection: Connection,
  participant: ParticipantName,
  condition: SqlPart,
  change: (rows: SqlPart) => SqlPart,
): Promise<number> {
  let count = 0
  for (let after = ''; ;) {
    const rows = await connection.query<{ key: CallKey }>(
      `select call_key as \`key\` from verdict_call force index (primary)
        where participant = ? and call_key > ? and ${condition.text} order by call_key limit ${changedAtOnce}`,
      [participant, after, ...condition.values],
    )
    const found = keysOf(rows)
    count += await connection.transaction(async () => {
      const free = await lockFreeCalls(connection, participant, found, condition)
      if (free.length === 0) return 0
      const { text, values } = change(rowsByKey('verdict_call', participant, free))
      await connection.query(text, values)
      return free.length
    })
    if (found.length < changedAtOnce) return count
    after = found.at(-1) ?? ''
  }
}

export const advanceCalls: StoreRequest<Connection, 'advance'> = async (connection, participant, groups, upTo) => {
  const condition = {
    text: `state = 'waiting' and begun = false and group_id in (?) and due > ${now} and due <= ?`,
    values: [['', ...groups], timestamp(upTo)],
  }
  await changeCalls(connection, participant, condition, ({ text, values }) => ({
    text: `update ${text} set due = ${now}`,
    values,
  }))
}

export const dropCalls: StoreRequest<Connection, 'drop'> = async (connection, participant, isGone, dueForMs) => {
  const rows = await connection.query<{ group: GroupId }>(
    'select distinct group_id as `group` from verdict_call where participant = ?',
    [participant],
  )
  const gone = rows.flatMap(({ group }) => (isGone(group) ? [group] : []))
  if (gone.length === 0) return
  const condition = {
    text: `group_id in (?) and due <= ${now} - interval ? microsecond`,
    values: [gone, microseconds(dueForMs)],
  }
  await changeCalls(connection, participant, condition, ({ text, values }) => ({
    text: `delete verdict_call from ${text}`,
    values,
  }))
}

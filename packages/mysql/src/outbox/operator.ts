import type { FoundCall } from '@verdict/participant'
import {
  type CallFilter,
  type CallKey,
  type CallReport,
  type GroupId,
  type ListedCall,
  type MatchingCall,
  maxReportedCalls,
  maxReportedReason,
  type ParticipantName,
  type RetriedCalls,
  reasonCodes,
} from '@verdict/protocol'
import {
  labelField,
  type OtherCalls,
  reasonFields,
  type StoredReason,
  searchBytes,
  shareReport,
  statesOf,
} from '@verdict/protocol/internal'
import { type CallRow, foundCall, type StoreRequest, storableReason } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { rowsByKey, type SqlPart } from '../journal/rows-by-key.ts'
import { changeCalls, lockFreeCalls, readTrace } from './jobs.ts'
import { msOf, now } from './time.ts'

// The queries with which an operator lists, finds, retries, stops and discards jobs.

interface ListedRow {
  readonly key: CallKey
  readonly called: ParticipantName
  readonly operation: string
  readonly state: FoundCall['state']
  readonly tries: number
  readonly forgiven: number
  readonly begun: number
  readonly dueMs: number
  readonly group: GroupId
  readonly reason: string | null
  readonly trace: string | null
}

const listedColumns = `call_key as \`key\`, called, operation, state, tries, forgiven, begun, ${msOf('due')} as dueMs, group_id as \`group\`, reason, trace`

/** Returns `participant.operation` for a call to another participant, and otherwise only the operation. */
function shownOperation(participant: ParticipantName, { called, operation }: ListedRow): string {
  return called === participant ? operation : `${called}.${operation}`
}

function reasonOf({ reason }: ListedRow): StoredReason | null {
  return reason === null ? null : (JSON.parse(reason) as StoredReason)
}

function listedCall(participant: ParticipantName, row: ListedRow): MatchingCall {
  return {
    key: row.key,
    operation: shownOperation(participant, row),
    state: row.state,
    group: row.group,
    tries: row.tries - row.forgiven,
    due: new Date(row.dueMs),
    ...(row.begun === 1 && { isBegun: true }),
    ...(row.called !== participant && { called: row.called }),
    ...labelField(readTrace(row.trace)),
    ...reasonFields(reasonOf(row), maxReportedReason),
  }
}

export const listCalls: StoreRequest<Connection, 'list'> = async (connection, participant, group) => {
  const [counts] = await connection.query<Omit<CallReport, 'calls'>>(
    `select count(case when state = 'waiting' then 1 end) as waiting, count(case when state = 'failed' then 1 end) as failed,
        count(case when group_id <> ? then 1 end) as \`foreign\`
      from verdict_call where participant = ? and state <> 'discarded'`,
    [group, participant],
  )
  const first = async (state: ListedCall['state']): Promise<readonly ListedCall[]> => {
    const rows = await connection.query<ListedRow>(
      `select ${listedColumns} from verdict_call where participant = ? and state = ? order by due limit ?`,
      [participant, state, maxReportedCalls],
    )
    return rows.map((row) => ({ ...listedCall(participant, row), state }))
  }
  const calls = shareReport(await first('failed'), await first('waiting'))
  return { ...(counts ?? { waiting: 0, failed: 0, foreign: 0 }), calls }
}

export const countOtherCalls: StoreRequest<Connection, 'countOthers'> = async (connection, participant, limit) => {
  const owners = await connection.query<{ name: string }>('select distinct participant as name from verdict_call')
  const others = owners.filter(({ name }) => name !== participant)
  if (others.length === 0) return []
  const ofOwner = `(select participant, group_id, due from verdict_call where participant = ? and state in ('waiting', 'failed') limit ?)`
  return await connection.query<OtherCalls>(
    `select participant, group_id as \`group\`, count(*) as count, greatest(0, timestampdiff(second, min(due), ${now})) * 1000 as dueForMs
      from (${others.map(() => ofOwner).join(' union all ')}) counted group by participant, group_id`,
    others.flatMap(({ name }) => [name, limit]),
  )
}

export const findCall: StoreRequest<Connection, 'find'> = async (connection, participant, key) => {
  const [row] = await connection.query<ListedRow & Pick<CallRow, 'undo'>>(
    `select ${listedColumns}, otherwise as \`undo\` from verdict_call where participant = ? and call_key = ?`,
    [participant, key],
  )
  if (row === undefined) return undefined
  const { called: _, dueMs, ...call } = row
  return foundCall({
    ...call,
    operation: shownOperation(participant, row),
    due: new Date(dueMs),
    begun: row.begun === 1,
    reason: reasonOf(row),
    trace: readTrace(row.trace),
  })
}

function retriedBy(calls: RetriedCalls, group: GroupId): SqlPart {
  if (typeof calls !== 'string') return { text: 'call_key in (?)', values: [['', ...calls]] }
  if (calls === 'foreign') return { text: 'group_id <> ?', values: [group] }
  return { text: calls === 'failed' ? `state = 'failed' and group_id = ?` : 'group_id = ?', values: [group] }
}

/** The condition for the row of a call that an operator has stopped. */
const stopped = `state = 'failed' and json_unquote(json_extract(reason, '$.code')) <=> '${reasonCodes.operatorAborted}'`

export const retryCalls: StoreRequest<Connection, 'retry'> = async (
  connection,
  participant,
  calls,
  group,
  skipsStopped,
) => {
  const { text, values } = retriedBy(calls, group)
  const condition = { text: `state <> 'discarded' and ${text}${skipsStopped ? ` and not (${stopped})` : ''}`, values }
  return await changeCalls(connection, participant, condition, (rows) => ({
    text: `update ${rows.text} set state = 'waiting', forgiven = tries, begun = false, group_id = ?, due = greatest(${now}, coalesce(at, ${now}))`,
    values: [...rows.values, group],
  }))
}

/** The condition for the rows that match a filter. */
function matching(participant: ParticipantName, filter: CallFilter, group: GroupId): SqlPart {
  const { state, operation, isForeign, dueForMs, about } = filter
  const parts: SqlPart[] = [{ text: 'participant = ? and state in (?)', values: [participant, [...statesOf(filter)]] }]
  if (state === 'started') parts.push({ text: 'begun = true', values: [] })
  if (operation !== undefined)
    parts.push({
      text: `if(called = participant, operation, concat(called, '.', operation)) = cast(? as binary)`,
      values: [Buffer.from(operation)],
    })
  if (isForeign !== undefined) parts.push({ text: isForeign ? 'group_id <> ?' : 'group_id = ?', values: [group] })
  if (dueForMs !== undefined) parts.push({ text: `due <= ${now} - interval ? microsecond`, values: [dueForMs * 1_000] })
  if (about !== undefined)
    parts.push({
      text: `locate(cast(? as binary), from_base64(json_unquote(json_extract(trace, '$.folded')))) > 0`,
      values: [searchBytes(about)],
    })
  return { text: parts.map(({ text }) => text).join(' and '), values: parts.flatMap(({ values }) => values) }
}

export const searchCalls: StoreRequest<Connection, 'search'> = async (
  connection,
  participant,
  filter,
  group,
  limit,
  after,
) => {
  const { text, values } = matching(participant, filter, group)
  const rows = await connection.query<ListedRow>(
    `select ${listedColumns} from verdict_call force index (primary) where ${text} and call_key > ? order by call_key limit ?`,
    [...values, after ?? '', limit],
  )
  return rows.map((row) => listedCall(participant, row))
}

export const countCalls: StoreRequest<Connection, 'count'> = async (connection, participant, filter, group) => {
  const { text, values } = matching(participant, filter, group)
  const [found] = await connection.query<{ count: number }>(
    `select count(*) as count from verdict_call where ${text}`,
    values,
  )
  return found?.count ?? 0
}

/**
 * Changes those of the jobs that match a condition and are not locked, in the open transaction, and returns their keys.
 */
async function changeFree(
  connection: Connection,
  participant: ParticipantName,
  keys: readonly CallKey[],
  condition: string,
  change: SqlPart,
): Promise<readonly CallKey[]> {
  const free = await lockFreeCalls(connection, participant, keys, { text: condition, values: [] })
  if (free.length === 0) return []
  const { text, values } = rowsByKey('verdict_call', participant, free)
  await connection.query(`update ${text} set ${change.text}`, [...values, ...change.values])
  return free
}

/** The operator's reason, as `withLastError` completes it. A merge leaves out a field that is null. */
const note = `json_merge_patch(convert(? using utf8mb4), json_object('lastError', json_extract(reason,
  if(json_unquote(json_extract(reason, '$.code')) = '${reasonCodes.operatorAborted}', '$.lastError', '$.message'))))`

export const stopCalls: StoreRequest<Connection, 'stop'> = (connection, participant, keys, reason) =>
  connection.transaction(() =>
    changeFree(connection, participant, keys, `state = 'waiting'`, {
      text: `state = 'failed', begun = false, reason = ${note}, due = least(due, ${now})`,
      values: [Buffer.from(storableReason(reason))],
    }),
  )

export const discardCalls: StoreRequest<Connection, 'discard'> = (connection, participant, keys, reason) => {
  const erase = `input = '', otherwise = null`
  return connection.transaction(async () => [
    ...(await changeFree(connection, participant, keys, `state = 'discarded' and length(input) > 0`, {
      text: erase,
      values: [],
    })),
    ...(await changeFree(connection, participant, keys, `state = 'failed'`, {
      text: `${erase}, state = 'discarded', reason = ${note}`,
      values: [Buffer.from(storableReason(reason))],
    })),
  ])
}

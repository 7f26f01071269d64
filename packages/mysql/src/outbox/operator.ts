import type { FoundCall } from '@verdict/participant'
import {
  type CallKey,
  type CallReport,
  type GroupId,
  type ListedCall,
  maxReportedCalls,
  maxReportedReason,
  type ParticipantName,
  type Reason,
  type RetriedCalls,
} from '@verdict/protocol'
import { type CallRow, foundCall } from '@verdict/sql'
import type { Connection } from '../connection.ts'
import type { SqlPart } from '../rows-by-key.ts'
import { msOf, now } from '../time.ts'
import { changeCalls, readTrace } from './jobs.ts'

// The queries with which an operator lists, finds and retries jobs.

interface ListedRow {
  readonly key: CallKey
  readonly called: ParticipantName
  readonly operation: string
  readonly state: FoundCall['state']
  readonly tries: number
  readonly forgiven: number
  readonly dueMs: number
  readonly group: GroupId
  readonly reason: string | null
}

const listedColumns = `call_key as \`key\`, called, operation, state, tries, forgiven, ${msOf('due')} as dueMs, group_id as \`group\`, reason`

/** The operation has the participant before it, if that is another one. */
function shownOperation(participant: ParticipantName, { called, operation }: ListedRow): string {
  return called === participant ? operation : `${called}.${operation}`
}

function messageIn(reason: string | null): string | null {
  return reason === null ? null : (JSON.parse(reason) as Reason).message
}

export async function listCalls(
  connection: Connection,
  participant: ParticipantName,
  group: GroupId,
): Promise<CallReport> {
  const [counts] = await connection.query<Omit<CallReport, 'calls'>>(
    `select count(case when state = 'waiting' then 1 end) as waiting, count(case when state = 'failed' then 1 end) as failed,
        count(case when group_id <> ? then 1 end) as \`foreign\`
      from verdict_call where participant = ? and state <> 'discarded'`,
    [group, participant],
  )
  const rows = await connection.query<ListedRow & Pick<ListedCall, 'state'>>(
    `select ${listedColumns} from verdict_call where participant = ? and state <> 'discarded' order by state = 'waiting', due limit ?`,
    [participant, maxReportedCalls],
  )
  const calls = rows.map((row): ListedCall => {
    const reason = messageIn(row.reason)?.slice(0, maxReportedReason)
    return {
      ...{ key: row.key, operation: shownOperation(participant, row), state: row.state, group: row.group },
      ...{ tries: row.tries - row.forgiven, due: new Date(row.dueMs), ...(reason !== undefined && { reason }) },
    }
  })
  return { ...(counts ?? { waiting: 0, failed: 0, foreign: 0 }), calls }
}

export async function findCall(
  connection: Connection,
  participant: ParticipantName,
  key: CallKey,
): Promise<FoundCall | undefined> {
  const [row] = await connection.query<ListedRow & Pick<CallRow, 'undo'> & { begun: number; trace: string | null }>(
    `select ${listedColumns}, begun, trace, otherwise as \`undo\` from verdict_call where participant = ? and call_key = ?`,
    [participant, key],
  )
  if (row === undefined) return undefined
  const { called: _, dueMs, ...call } = row
  return foundCall({
    ...{ ...call, operation: shownOperation(participant, row), due: new Date(dueMs), begun: row.begun === 1 },
    ...{ reason: messageIn(row.reason), trace: readTrace(row.trace) },
  })
}

function retriedBy(calls: RetriedCalls, group: GroupId): SqlPart {
  if (typeof calls !== 'string') return { text: 'call_key in (?)', values: [['', ...calls]] }
  if (calls === 'foreign') return { text: 'group_id <> ?', values: [group] }
  return { text: calls === 'failed' ? `state = 'failed' and group_id = ?` : 'group_id = ?', values: [group] }
}

export async function retryCalls(
  connection: Connection,
  participant: ParticipantName,
  calls: RetriedCalls,
  group: GroupId,
): Promise<number> {
  const { text, values } = retriedBy(calls, group)
  const condition = { text: `state <> 'discarded' and ${text}`, values }
  return await changeCalls(connection, participant, condition, (rows) => ({
    text: `update ${rows.text} set state = 'waiting', forgiven = tries, begun = false, group_id = ?, due = greatest(${now}, coalesce(at, ${now}))`,
    values: [...rows.values, group],
  }))
}

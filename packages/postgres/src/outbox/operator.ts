import type { FoundCall } from '@verdict/participant'
import {
  type CallKey,
  type CallReport,
  type GroupId,
  type ListedCall,
  maxReportedCalls,
  maxReportedReason,
  type ParticipantName,
  type RetriedCalls,
} from '@verdict/protocol'
import { type CallRow, foundCall } from '@verdict/sql'
import type { Connection } from '../connection.ts'

// The queries with which an operator lists, finds and retries jobs.

/** With the participant before it, if that is another one. */
const shownOperation = `case called when $1 then operation else called || '.' || operation end`

export async function listCalls(
  connection: Connection,
  participant: ParticipantName,
  group: GroupId,
): Promise<CallReport> {
  const counted = connection.query<Omit<CallReport, 'calls'>>({
    text: `select count(*) filter (where state = 'waiting')::integer as waiting, count(*) filter (where state = 'failed')::integer as failed,
        count(*) filter (where group_id <> $2)::integer as foreign
      from verdict.call where participant = $1 and state <> 'discarded'`,
    values: [participant, group],
  })
  const listed = connection.query<Omit<ListedCall, 'reason'> & { readonly reason: string | null }>({
    text: `select key, ${shownOperation} as operation, state, tries - forgiven as tries, due, group_id as group, left(reason ->> 'message', $2) as reason
      from verdict.call where participant = $1 and state <> 'discarded' order by state = 'waiting', due limit $3`,
    values: [participant, maxReportedReason, maxReportedCalls],
  })
  const [{ rows: counts }, { rows }] = await Promise.all([counted, listed])
  const calls = rows.map(({ reason, ...call }): ListedCall => ({ ...call, ...(reason !== null && { reason }) }))
  return { ...(counts[0] ?? { waiting: 0, failed: 0, foreign: 0 }), calls }
}

export async function findCall(
  connection: Connection,
  participant: ParticipantName,
  key: CallKey,
): Promise<FoundCall | undefined> {
  const { rows } = await connection.query<CallRow>({
    text: `select key, ${shownOperation} as operation, state, tries, forgiven, begun, due, group_id as group, reason ->> 'message' as reason, trace, otherwise as undo
      from verdict.call where participant = $1 and key = $2`,
    values: [participant, key],
  })
  return rows[0] && foundCall(rows[0])
}

export async function retryCalls(
  connection: Connection,
  participant: ParticipantName,
  calls: RetriedCalls,
  group: GroupId,
): Promise<number> {
  const named = Array.isArray(calls) ? calls : null
  // The row of a call that is being made is locked.
  const { rowCount } = await connection.query({
    text: `update verdict.call set state = 'waiting', forgiven = tries, begun = false, group_id = $2, due = greatest(now(), at)
      where participant = $1 and key in (
        select key from verdict.call where participant = $1 and state <> 'discarded' and case
          when $3::text[] is not null then key = any ($3)
          when $4 = 'failed' then state = 'failed' and group_id = $2
          when $4 = 'all' then group_id = $2
          else group_id <> $2
        end
        for update skip locked
      )`,
    values: [participant, group, named, named === null ? calls : ''],
  })
  return rowCount ?? 0
}

import type { CallBacklog, CallState, CallTry, ClaimOptions, DueCalls, DueOptions, NewCall } from '@verdict/participant'
import type { GroupId, ParticipantName, TraceContext } from '@verdict/protocol'
import { type CallOrigin, shownTry, storableReason } from '@verdict/sql'
import type { Connection, Statement } from '../connection.ts'

// The table `verdict.call` has one row for each deferred call that is not done. A branch writes it beside its row in the journal, and the local
// transaction that makes the call deletes it.

/** Whether the table is there, and this role may use it. */
export async function keepsCalls(connection: Connection): Promise<boolean> {
  const text = `select from pg_class where oid = to_regclass('verdict.call') and has_table_privilege(oid, 'select')
    and has_table_privilege(oid, 'insert') and has_table_privilege(oid, 'update') and has_table_privilege(oid, 'delete')`
  return (await connection.query({ text })).rowCount === 1
}

/**
 * SQL that writes calls, with the values of `valuesOfCalls`. A call that was passed on a second time, by a restored database, finds its row: that counts as
 * written, and stays as it is.
 * @param first the number of the first value
 * @param before a query with one row, which runs before any call is written
 * @param condition selects the calls that are written
 */
export function callsInsertion(first: number, before?: string, condition = 'true'): string {
  const [own, group, ...columns] = Array.from({ length: 11 }, (_, n) => `$${first + n}`)
  const [key, operation, input, at, delay, lease, called, trace, undo] = columns
  return `insert into verdict.call (participant, key, group_id, called, operation, input, at, due, trace, otherwise)
      select ${own}::text, key, ${group}::text, called, operation, input, at,
        case when called = ${own} and at is not null then at else clock_timestamp() + lease * interval '1 millisecond' end, trace, otherwise
      from (
        select key, coalesce(called, ${own}) as called, operation, input, coalesce(at, clock_timestamp() + delay * interval '1 millisecond') as at, lease, trace, otherwise
        from ${before === undefined ? '' : `${before}, `}unnest(${key}::text[], ${operation}::text[], ${input}::bytea[], ${at}::timestamptz[], ${delay}::float8[],
          ${lease}::float8[], ${called}::text[], ${trace}::jsonb[], ${undo}::bytea[]) as given (key, operation, input, at, delay, lease, called, trace, otherwise)
      ) call where ${condition}
      on conflict (participant, key) do update set key = excluded.key`
}

export function valuesOfCalls(
  participant: ParticipantName,
  calls: readonly NewCall[],
  { group, trace }: CallOrigin,
): readonly unknown[] {
  return [
    participant,
    group,
    calls.map(({ key }) => key),
    calls.map(({ operation }) => operation),
    calls.map(({ input }) => Buffer.from(input)),
    calls.map(({ at }) => at?.toISOString() ?? null),
    calls.map(({ delayMs }) => delayMs ?? null),
    calls.map(({ leaseMs }) => leaseMs ?? 0),
    calls.map(({ called }) => called ?? null),
    calls.map((call) => storableTrace(call.trace ?? trace)),
    calls.map(({ undo }) => (undo ? Buffer.from(undo) : null)),
  ]
}

const insertion = callsInsertion(1)

/** Writes the calls that a deferred call has deferred. The row of that call is deleted before: so no other session writes calls of the same keys. */
export function insertCalls(...given: Parameters<typeof valuesOfCalls>): Statement {
  return { name: 'verdict_defer', text: insertion, values: valuesOfCalls(...given) }
}

function storableTrace(trace: TraceContext | null | undefined): string | null {
  return trace ? JSON.stringify(trace) : null
}

/** The calls of one group that may be tried now. The conditions of the indexes are literal, since a prepared statement would not use them otherwise. */
const dueOf = (group: string, begun: 'begun' | 'not begun'): string =>
  `select key, due from verdict.call where participant = $1 and called = $1 and state = 'waiting' and ${begun}
    and group_id = ${group} and due <= now() and operation = any ($3)`

/** The groups, one after another: so each reads its own part of the index, however many calls of other groups wait. */
const groups = 'unnest($2::text[]) as own (id)'

export async function lookForCalls(
  connection: Connection,
  participant: ParticipantName,
  of: DueOptions,
  limit: number,
): Promise<DueCalls & CallBacklog> {
  const { rows } = await connection.query<DueCalls & CallBacklog>({
    name: 'verdict_calls',
    text: `select (
        select count(*)::integer from (select from ${groups}, lateral (${dueOf('own.id', 'not begun')} limit $4) call limit $4) found
      ) as count,
      exists (select from ${groups}, lateral (${dueOf('own.id', 'begun')} limit 1) call) as "hasInterrupted",
      not exists (select from verdict.call where participant = $1) as "isEmpty",
      (
        select count(*)::integer from (
          select from verdict.call where participant = $1 and state = 'failed' and group_id = any ($2) limit $4
        ) found
      ) as failed,
      coalesce((
        select max(extract(epoch from now() - due) * 1000)::float8 from ${groups}, lateral (
          select due from verdict.call where participant = $1 and called = $1 and state = 'waiting' and not begun
            and group_id = own.id and due <= now() order by due limit 1
        ) call
      ), 0) as "dueForMs"`,
    values: [participant, of.groups, of.operations, limit],
  })
  const [found] = rows
  if (found === undefined) throw new Error('broken invariant: a look for deferred calls has one row')
  return found
}

export async function claimCall(
  connection: Connection,
  participant: ParticipantName,
  { isInterrupted, leaseMs, ...of }: ClaimOptions,
): Promise<CallTry | undefined> {
  const { rows } = await connection.query<Omit<CallTry, 'isCounted'>>({
    name: isInterrupted ? 'verdict_reclaim' : 'verdict_claim',
    text: `update verdict.call set tries = tries + 1, begun = true, due = now() + $4 * interval '1 millisecond'
      where participant = $1 and key = (
        select key from ${groups}, lateral (
          ${dueOf('own.id', isInterrupted ? 'begun' : 'not begun')} order by due limit 1 for update skip locked
        ) call order by due limit 1
      )
      returning key, tries, forgiven`,
    values: [participant, of.groups, of.operations, leaseMs],
  })
  const [found] = rows
  return found && { ...found, isCounted: true }
}

/** Deletes the row of a call, unless another session has locked it, or another try has begun. The row is back if the transaction is rolled back. */
export function deleteCall(participant: ParticipantName, of: CallTry): Statement {
  const { state, tries, isBegun } = shownTry(of)
  return {
    name: 'verdict_take',
    text: `delete from verdict.call where participant = $1 and key = (
        select key from verdict.call where participant = $1 and key = $2 and state = $5 and tries = $3 and begun = $4
        for update skip locked
      )
      returning operation, input, trace, group_id as "group", otherwise as undo`,
    values: [participant, of.key, tries, isBegun, state],
  }
}

export async function settleCall(
  connection: Connection,
  participant: ParticipantName,
  of: CallTry,
  to: CallState,
): Promise<boolean> {
  const { state, tries, isBegun } = shownTry(of)
  const isTry = to.state !== 'discarded' && !('isStopped' in to)
  const { rowCount } = await connection.query({
    name: 'verdict_settle',
    text: `update verdict.call set tries = $5, begun = false, state = $6, reason = $7, due = now() + $8 * interval '1 millisecond'
      where participant = $1 and key = (
        select key from verdict.call where participant = $1 and key = $2 and state = $9 and tries = $3 and begun = $4
        for update skip locked
      )`,
    values: [
      ...[participant, of.key, tries, isBegun, isTry ? of.tries : tries],
      ...[to.state, storableReason(to.reason), to.state === 'waiting' ? to.pauseMs : 0, state],
    ],
  })
  return rowCount === 1
}

export async function advanceCalls(
  connection: Connection,
  participant: ParticipantName,
  groups: readonly GroupId[],
  upTo: Date,
): Promise<void> {
  await connection.query({
    text: `update verdict.call set due = now()
      where participant = $1 and state = 'waiting' and not begun and group_id = any ($2) and due > now() and due <= $3`,
    values: [participant, groups, upTo.toISOString()],
  })
}

export async function dropCalls(
  connection: Connection,
  participant: ParticipantName,
  isGone: (group: GroupId) => boolean,
  dueForMs: number,
): Promise<void> {
  const { rows } = await connection.query<{ group: GroupId }>({
    text: 'select distinct group_id as "group" from verdict.call where participant = $1',
    values: [participant],
  })
  const gone = rows.flatMap(({ group }) => (isGone(group) ? [group] : []))
  if (gone.length > 0)
    await connection.query({
      text: `delete from verdict.call where participant = $1 and group_id = any ($2) and due <= now() - $3 * interval '1 millisecond'`,
      values: [participant, gone, dueForMs],
    })
}

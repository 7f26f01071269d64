import { groupSchedules, type SelectedSchedule, type StoreRequest } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'

// The table `verdict.schedule` has the last time of each schedule. One statement moves it and writes the call that is
// due.

/** Whether the table is there, and this role may use it. */
export async function hasScheduleTable(connection: Connection): Promise<boolean> {
  const text = `select from pg_class where oid = to_regclass('verdict.schedule') and has_table_privilege(oid, 'select')
    and has_table_privilege(oid, 'insert') and has_table_privilege(oid, 'update')`
  return (await connection.query({ text })).rowCount === 1
}

export const readSchedules: StoreRequest<Connection, 'read'> = async (connection, participant, group) => {
  const { rows } = await connection.query<SelectedSchedule>({
    name: 'verdict_schedules',
    text: `select ${inMs('clock_timestamp()')} as "nowMs", name, group_id as "group", text, ${inMs('last')} as "lastMs"
      from (select) store left join verdict.schedule on participant = $1`,
    values: [participant],
  })
  return groupSchedules(rows, group)
}

/** A time in whole milliseconds. That of `infinity`, by which an operator may have paused a schedule, is `Infinity`. */
function inMs(time: string): string {
  return `round((extract(epoch from date_trunc('milliseconds', ${time})) * 1000)::float8)`
}

// The row without a group has the last time that was done, whichever group has done it. `last` is compared in
// milliseconds, since its microseconds, which a person may have written, are not read. Only the keys of scheduled calls
// have a colon, in their time.
const move = `with own as (
    select from verdict.schedule
    where participant = $1::text and group_id = $2::text and name = $3::text and text = $6::text
      and date_trunc('milliseconds', last) = $7::timestamptz
    for update
  ), done as (
    insert into verdict.schedule (participant, group_id, name, text, last)
    select $1::text, '', $3::text, '', $11::timestamptz from own where $11::timestamptz is not null
    on conflict (participant, group_id, name) do update set last = excluded.last where schedule.last < excluded.last
    returning name
  ), changed as (
    update verdict.schedule set text = $4::text, last = $5::timestamptz
    where participant = $1::text and group_id = $2::text and name = $3::text
      and exists (select from own) and ($11::timestamptz is null or exists (select from done))
    returning name
  ), created as (
    insert into verdict.schedule (participant, group_id, name, text, last)
    select $1::text, one.group_id, $3::text, one.text, $5::timestamptz
    from (values ($2::text, $4::text), ('', '')) one (group_id, text) where $6::text is null
    on conflict do nothing returning name, group_id
  ), called as (
    insert into verdict.call (participant, key, group_id, called, operation, input, due)
    select $1::text, $8::text, $2::text, $1::text, $13::text, $9::bytea, clock_timestamp() + $10::float8 * interval '1 millisecond'
    from changed where $8::text is not null
    on conflict do nothing
  ), forgotten as (
    delete from verdict.call where participant = $1::text and key = any (array(
      select key from verdict.call where participant = $1::text and state = 'failed' and key = any (array(
        select key from verdict.call
        where participant = $1::text and operation = $13::text and called = $1::text and state = 'failed' and key like '%:%'
          and $8::text is not null and exists (select from changed)
        order by split_part(key, '.', 2) desc offset $12::integer
      )) for update skip locked
    ))
  )
  select name from changed union all select name from created where group_id <> ''`

export const moveSchedule: StoreRequest<Connection, 'move'> = async (
  connection,
  participant,
  { group, name, from, to, due },
) => {
  const values = [
    ...[participant, group, name, to.text, timestamp(to.lastMs)],
    ...[from?.text ?? null, from ? timestamp(from.lastMs) : null],
    ...[due?.call.key ?? null, due ? Buffer.from(due.call.input) : null, due?.call.leaseMs ?? 0],
    due ? timestamp(due.atMs) : null,
    due?.maxFailed ?? null,
    due?.call.operation ?? null,
  ]
  try {
    return (await connection.query({ name: 'verdict_schedule', text: move, values })).rowCount === 1
  } catch (error) {
    if (sqlState(error) === sqlStates.lockNotAvailable) return false // another instance is changing the row
    throw error
  }
}

function timestamp(ms: number): string {
  return Number.isFinite(ms) ? new Date(ms).toISOString() : 'infinity'
}

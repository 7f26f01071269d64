import type { ScheduleChange } from '@verdict/participant'
import type { CallKey, ParticipantName } from '@verdict/protocol'
import { groupSchedules, type SelectedSchedule, type StoreRequest } from '@verdict/sql'
import type { Connection, InternalValue } from '../connection/connection.ts'
import { errorNumber, errorNumbers } from '../connection/server-error.ts'
import { deleteCalls, insertCalls, keysOf, lockFreeCalls } from './jobs.ts'
import { msOf, now, timestamp } from './time.ts'

// The table `verdict_schedule` stores when each schedule was last due. One transaction advances that time and inserts
// the due call.

export const readSchedules: StoreRequest<Connection, 'read'> = async (connection, participant, group) => {
  const rows = await connection.query<SelectedSchedule>(
    `select ${msOf(now)} as nowMs, name, group_id as \`group\`, text, ${msOf('last')} as lastMs
      from (select 1) store left join verdict_schedule on participant = ?`,
    [participant],
  )
  return groupSchedules(rows, group)
}

/** Errors that mean that another instance is changing the row. */
const contended: ReadonlySet<number | undefined> = new Set([errorNumbers.lockTimeout, errorNumbers.deadlock])

export const moveSchedule: StoreRequest<Connection, 'move'> = async (connection, participant, change) => {
  try {
    return await connection.transaction(() => move(connection, participant, change))
  } catch (error) {
    if (contended.has(errorNumber(error))) return false
    throw error
  }
}

const ofRow = 'where participant = ? and group_id = ? and name = _utf8mb4 ?'

async function move(
  connection: Connection,
  participant: ParticipantName,
  { group, name, from, to, due }: ScheduleChange,
): Promise<boolean> {
  const key = [participant, group, Buffer.from(name)]
  const lastDone = [participant, '', Buffer.from(name)] // the last time that was done, whichever group has done it
  if (from === undefined) {
    await insertRow(connection, [...lastDone, '', timestamp(new Date(to.lastMs))])
    return await insertRow(connection, [...key, Buffer.from(to.text), timestamp(new Date(to.lastMs))])
  }
  const rows = await connection.query(
    `select 1 from verdict_schedule force index (primary) ${ofRow} and text = _utf8mb4 ? and last = ? for update skip locked`,
    [...key, Buffer.from(from.text), timestamp(new Date(from.lastMs))],
  )
  if (rows.length === 0) return false
  if (due !== undefined) {
    const atMs = timestamp(new Date(due.atMs))
    const update = `update verdict_schedule force index (primary) set last = ? ${ofRow} and last < ?`
    const isNext = (await connection.change(update, [atMs, ...lastDone, atMs])) === 1
    if (!isNext && !(await insertRow(connection, [...lastDone, '', atMs]))) return false
    await insertCalls(connection, participant, [due.call], { group })
    await forgetFailed(connection, participant, due.call.operation, due.maxFailed)
  }
  const moved = [Buffer.from(to.text), timestamp(new Date(to.lastMs)), ...key]
  await connection.query(`update verdict_schedule force index (primary) set text = ?, last = ? ${ofRow}`, moved)
  return true
}

/** Inserts the row of a schedule. Returns false if it already exists. */
async function insertRow(connection: Connection, values: readonly InternalValue[]): Promise<boolean> {
  try {
    const text = 'insert into verdict_schedule (participant, group_id, name, text, last) values (?, ?, ?, ?, ?)'
    await connection.query(text, values)
    return true
  } catch (error) {
    if (errorNumber(error) === errorNumbers.duplicateKey) return false
    throw error
  }
}

/** The maximum number of failed calls that are deleted each time that a schedule advances. */
const forgottenAtOnce = 256

/**
 * Deletes the failed calls of a schedule, except the newest ones. Scheduled calls are recognised by the colon in their
 * key, which contains a time.
 */
async function forgetFailed(
  connection: Connection,
  participant: ParticipantName,
  name: string,
  retained: number,
): Promise<void> {
  const failed = { text: `state = 'failed' and begun = false`, values: [] }
  const old = await connection.query<{ key: CallKey }>(
    `select call_key as \`key\` from verdict_call
      where participant = ? and ${failed.text} and called = ? and operation = _utf8mb4 ? and call_key like '%:%'
      order by substring(call_key, locate('.', call_key)) desc limit ${forgottenAtOnce} offset ?`,
    [participant, participant, Buffer.from(name), retained],
  )
  // An operator may have retried one of the calls meanwhile.
  await deleteCalls(connection, participant, await lockFreeCalls(connection, participant, keysOf(old), failed))
}

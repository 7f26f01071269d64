import type { ParticipantName } from '@verdict/protocol'
import type { Connection } from '../connection/connection.ts'

const prefix = 'verdict '

/** The application name of a participant's sessions, unless its address has one. */
export function applicationNameOf(participant: ParticipantName): string {
  return `${prefix}${participant}`
}

/** Participants that this process serves. Sharing a database among them is intended. */
const served = new Set<string>()

// The server shows a session's name only to its own login role. So the services found have the same login.
const selectOthers = `
  select distinct application_name as name from pg_stat_activity
  where datname = current_database() and usename = session_user and starts_with(application_name, $1) order by name`

/**
 * Warns if another service uses this database with the same login. Usually its address was copied by mistake. It is only a warning, since
 * branches are separated by their participants' names. Not with `NODE_ENV=test`, since tests share databases.
 */
export async function warnIfShared(connection: Connection, participant: ParticipantName): Promise<void> {
  served.add(applicationNameOf(participant))
  if (process.env['NODE_ENV'] === 'test') return
  const { rows } = await connection.query<{ name: string }>({ text: selectOthers, values: [prefix] })
  const others = rows.filter(({ name }) => !served.has(name)).map(({ name }) => name.slice(prefix.length))
  if (others.length === 0) return
  process.emitWarning(
    `${participant} works in the database of ${others.join(' and ')}, at ${connection.address}, with the same login. Check that the address was not copied by mistake. ` +
      'If the services share a database on purpose, give each of them a separate role and schema.',
    { code: 'VERDICT_SHARED_DATABASE' },
  )
}

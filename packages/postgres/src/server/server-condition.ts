import type { ParticipantName, StoreCondition, StoreFinding } from '@verdict/protocol'
import { emitWarning } from '@verdict/protocol/internal'
import {
  type AllowedDurability,
  type ConnectionLimit,
  countByGroup,
  findingsOfLoss,
  findingsOfSettings,
  findingsOfStandbyWait,
  findScarceConnections,
  standbyWaitSeconds,
} from '@verdict/sql'
import { transactionOf } from '../branch/gid.ts'
import type { Connection } from '../connection/connection.ts'
import { readFound } from '../journal/found-tables.ts'
import { version as newest } from '../journal/schema.ts'
import { adviseOnAutovacuum } from '../outbox/autovacuum.ts'
import { examineQueueIndex } from '../outbox/queue-index.ts'
import { examineAnchors } from '../serializable/anchor-list.ts'
import { selectLimits } from './connection-limits.ts'
import { obstacle, type ServerSettings, weaknesses } from './durability.ts'
import { adviseOnMinorVersion } from './minor-version.ts'
import { examinePublications } from './publications.ts'
import { type Query, readSettings } from './server-settings.ts'
import { adviseOnPredicateLocks } from './shared-memory.ts'

/** What a server shows of its present state, beside its settings. */
export interface ServerState {
  readonly isStandby: boolean
  /** Undefined unless new sessions are read-only by default. */
  readonly readOnly?: ReadOnlyDefault | undefined
  /** Prepared transactions of the whole server, which share its limit. */
  readonly prepared: number
  /** Version of Verdict's tables; 0 if there are none. */
  readonly tables: number
  readonly limits: readonly ConnectionLimit[]
  /** Sessions that have held locks for minutes while others wait, the one with most of these first. */
  readonly blockers: readonly Blocker[]
  /** Branches that have been prepared for a minute, the oldest first. */
  readonly old: readonly { readonly gid: string; readonly ageMs: number }[]
}

/** Where `default_transaction_read_only` was turned on. The names are quoted for SQL. */
interface ReadOnlyDefault {
  /** The column `source` of `pg_settings`. */
  readonly source: string
  readonly role: string
  readonly database: string
}

interface Blocker {
  readonly pid: number
  readonly application: string
  readonly minutes: number
  readonly waiting: number
}

const selectState = `
  select pg_is_in_recovery() as "isStandby", (select count(*)::int from pg_prepared_xacts) as prepared`

const selectReadOnly = `
  select source, quote_ident(session_user) as role, quote_ident(current_database()) as database
  from pg_settings where name = 'default_transaction_read_only' and setting = 'on'`

// A transaction of Verdict rarely holds a lock for longer.
const selectBlockers = `
  select holder.pid, holder.application_name as application, count(*)::int as waiting,
    floor(extract(epoch from clock_timestamp() - holder.xact_start) / 60)::int as minutes
  from pg_stat_activity waiter cross join unnest(pg_blocking_pids(waiter.pid)) as blocking
  join pg_stat_activity holder on holder.pid = blocking
  where waiter.wait_event_type = 'Lock' and waiter.datname = current_database()
    and holder.xact_start < clock_timestamp() - interval '2 minutes'
  group by 1, 2, 4 order by waiting desc limit 3`

// The server shows what a session waits for only to its own role, and to roles with pg_read_all_stats.
const selectUnconfirmed = `
  select pid from pg_stat_activity where wait_event = 'SyncRep' and datname = current_database()
    and query_start < clock_timestamp() - interval '${standbyWaitSeconds} seconds'`

const standbyCheck = 'Compare SHOW synchronous_standby_names with SELECT * FROM pg_stat_replication.'

const selectOld = `
  select gid, floor(extract(epoch from clock_timestamp() - prepared) * 1000)::float8 as "ageMs" from pg_prepared_xacts
  where database = current_database() and starts_with(gid, 'verdict_') and prepared < clock_timestamp() - interval '1 minute'
  order by prepared limit 1000`

/**
 * Looks for what an operator should change about a server. Only reads, in a few milliseconds.
 * @param durability what the participant allows: a server that may lose votes is then only a warning
 * @param mayPrepare false if the participant needs no prepared transactions
 */
export async function examineServer(
  query: Query,
  participant?: ParticipantName,
  durability: AllowedDurability = 'full',
  mayPrepare = true,
): Promise<StoreCondition> {
  const [state] = await query<Pick<ServerState, 'isStandby' | 'prepared'>>(selectState)
  if (state === undefined) throw new Error('broken invariant: the state is one row')
  const settings = { ...(await readSettings(query, participant)), mayPrepare }
  const [readOnly] = await query<ReadOnlyDefault>(selectReadOnly)
  const limits = await query<ConnectionLimit>(selectLimits)
  const blockers = await query<Blocker>(selectBlockers)
  const old = await query<ServerState['old'][number]>(selectOld)
  const { version, dropped } = await readFound(query)
  const condition = conditionOf(settings, { ...state, readOnly, tables: version, limits, blockers, old }, durability)
  const ofIndex = await examineQueueIndex(query)
  const ofPublications = version === 0 ? await examinePublications(query) : []
  const ofStandby = findingsOfStandbyWait((await query(selectUnconfirmed)).length, standbyCheck)
  const ofAnchors = state.prepared > 0 ? await examineAnchors(query) : []
  const urgent = [...findingsOfLoss(dropped), ...ofStandby, ...ofAnchors, ...ofPublications]
  const ofPreparing = mayPrepare
    ? [...adviseOnMinorVersion(settings.version), ...(await adviseOnPredicateLocks(query))]
    : []
  const advice = [...ofPreparing, ...(await adviseOnAutovacuum(query))]
  return {
    ...condition,
    ...(advice.length > 0 && { advice: advice.join(' ') }),
    ...(ofAnchors.length > 0 && { hasOldAnchor: true }),
    findings: [...urgent, ...condition.findings, ...ofIndex],
  }
}

/** Returns what is wrong with a server, and how much room it has. */
export function conditionOf(
  settings: ServerSettings,
  { isStandby, readOnly, prepared, tables, limits, blockers, old }: ServerState,
  durability: AllowedDurability,
): StoreCondition {
  const { maxPreparedTransactions } = settings
  const preparedLeft = Math.max(0, maxPreparedTransactions - prepared)
  // Without the tables no role has rights on them.
  const blocked = obstacle(tables === 0 ? { ...settings, mayWrite: true } : settings)
  const oldBranches = countByGroup(
    old.flatMap(({ gid, ageMs }) => {
      const id = transactionOf(gid)
      return id === undefined ? [] : [{ id, name: gid, ageMs }]
    }),
  )
  return {
    findings: [
      ...(isStandby ? [standby] : []),
      ...(readOnly && !isStandby ? [findingOfReadOnly(readOnly)] : []),
      ...findingsOfSettings(blocked, weaknesses(settings, durability), durability),
      ...findingOfTables(tables),
      ...(maxPreparedTransactions > 0 && preparedLeft < maxPreparedTransactions / 4
        ? [fullOfPrepared(prepared, maxPreparedTransactions)]
        : []),
      ...findScarceConnections(limits),
      ...blockers.map(findingOfBlocker),
    ],
    connectionsLeft: Math.max(0, Math.min(...limits.map(({ taken, most }) => most - taken))),
    preparedLeft,
    ...(oldBranches.length > 0 && { old: oldBranches }),
  }
}

const standby: StoreFinding = {
  severity: 'error',
  what: 'The server is a standby, on which nothing can be written.',
  cure: 'Connect the service to the primary, through one address that follows it after a failover, such as a DNS name or a TCP proxy.',
}

function findingOfReadOnly({ source, role, database }: ReadOnlyDefault): StoreFinding {
  const reset = 'RESET default_transaction_read_only'
  const reconnect = "and reopen the connections of the service's own pool."
  const cures: Readonly<Record<string, string>> = {
    database: `run ALTER DATABASE ${database} ${reset}, ${reconnect}`,
    user: `run ALTER ROLE ${role} ${reset}, ${reconnect}`,
    'database user': `run ALTER ROLE ${role} IN DATABASE ${database} ${reset}, ${reconnect}`,
    global: `run ALTER ROLE ALL ${reset}, ${reconnect}`,
    'configuration file': 'run ALTER SYSTEM SET default_transaction_read_only = off and SELECT pg_reload_conf().',
  }
  const cure = cures[source] ?? 'remove the setting from the options of the connection or of the server.'
  return {
    severity: 'error',
    what: 'The database is read-only (default_transaction_read_only is on), so transactions that write in it abort, and deferred calls wait.',
    cure: `If you are switching to another database, leave this one read-only. Otherwise find out why it is: some providers do that when the disk is full. To allow writes again, run SET default_transaction_read_only = off, and then ${cure}`,
  }
}

function findingOfTables(version: number): readonly StoreFinding[] {
  if (version === newest) return []
  const cure = `Start the service, which ${version === 0 ? 'creates' : 'migrates'} them. If its role lacks the privilege, have their owner run the SQL that \`verdict postgres schema${version === 0 ? '' : ` --from ${version}`}\` prints.`
  if (version === 0) return [{ severity: 'warning', what: 'The tables of Verdict are missing.', cure }]
  const what = `The tables of Verdict are of version ${version}, and this release needs ${newest}.`
  if (version < newest) return [{ severity: 'warning', what, cure }]
  return [{ severity: 'error', what, cure: 'Run the release that created them, or a later one.' }]
}

function fullOfPrepared(prepared: number, most: number): StoreFinding {
  return {
    severity: prepared < most ? 'warning' : 'error',
    what: `${prepared} of ${most} prepared transactions are in use${prepared < most ? '' : ', so no branch can be prepared'}.`,
    cure: `Find out why they are not finishing: their coordinator group or a service may be down. Or run ALTER SYSTEM SET max_prepared_transactions = ${2 * most}, and restart the server. Do not roll them back by hand, because their transactions may already be committed.`,
  }
}

function findingOfBlocker({ pid, application, minutes, waiting }: Blocker): StoreFinding {
  return {
    severity: 'warning',
    what: `Session ${pid}${application === '' ? '' : ` (${application})`} has held locks for ${minutes} min, and ${waiting} ${waiting === 1 ? 'session waits' : 'sessions wait'} for them.`,
    cure: `See what it does: SELECT * FROM pg_stat_activity WHERE pid = ${pid}. If it was forgotten, SELECT pg_terminate_backend(${pid}) rolls it back.`,
  }
}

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
 * Warns if another service uses this database with the same login. Usually its address was copied by mistake. It is
 * only a warning, since branches are separated by their participants' names. Not with `NODE_ENV=test`, since tests
 * share databases.
 */
export async function warnIfShared(connection: Connection, participant: ParticipantName): Promise<void> {
  served.add(applicationNameOf(participant))
  if (process.env['NODE_ENV'] === 'test') return
  const { rows } = await connection.query<{ name: string }>({ text: selectOthers, values: [prefix] })
  const others = rows.filter(({ name }) => !served.has(name)).map(({ name }) => name.slice(prefix.length))
  if (others.length === 0) return
  emitWarning(
    `${participant} works in the database of ${others.join(' and ')}, at ${connection.address}, with the same login. Check that the address was not copied by mistake. ` +
      'If the services share a database on purpose, give each of them a separate role and schema.',
    { code: 'VERDICT_SHARED_DATABASE' },
  )
}

// The start time identifies the server, because copies of one server share their system identifier.
const selectServer = `
  select extract(epoch from pg_postmaster_start_time())::text as server, current_setting('max_connections')::int as limit`

/** Reads what `verdict doctor` needs to add up the connections of all instances on this server. */
export async function readDemand(query: Query, peak: number): Promise<Pick<StoreCondition, 'connections'>> {
  const [found] = await query<{ server: string; limit: number }>(selectServer)
  return found ? { connections: { ...found, peak } } : {}
}

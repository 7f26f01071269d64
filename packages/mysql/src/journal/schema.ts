// The journal has one row for each branch that was prepared or has ended, unique by id. The row is written in the
// branch's own transaction. So it is committed exactly if the effects are. It stays until its epoch is at or below the
// floor.

/** Ids are compared by their bytes, in the order in which `idsUpTo` takes them. */
const name = (length: number): string => `varchar(${length}) character set ascii collate ascii_bin`

/** The column type for the name of an operation, which may contain any Unicode character. */
const text = 'varchar(64) character set utf8mb4 collate utf8mb4_bin'

export const tables: readonly string[] = [
  `create table if not exists verdict_branch (
    id ${name(90)} not null,
    participant ${name(30)} not null,
    state ${name(9)} not null comment 'committed, aborted',
    mode ${name(6)} not null default 'logged' comment 'lone, logged',
    digest ${name(26)} not null,
    token ${name(20)},
    xa ${name(64)} comment 'of the prepared transaction',
    history ${name(10)} comment 'the server that prepared it',
    results longtext character set ascii collate ascii_bin,
    trace text character set utf8mb4,
    written_at timestamp(6) not null default current_timestamp(6),
    primary key (id, participant),
    unique key (xa)
  ) engine = innodb comment 'Branches of distributed transactions. Kept by Verdict; a deleted row lets a late message run twice.'`,
  `create table if not exists verdict_floor (
    participant ${name(30)} not null,
    group_id ${name(40)} not null,
    epoch int unsigned not null,
    primary key (participant, group_id)
  ) engine = innodb comment 'Up to which epoch rows of a group may be deleted. Kept by Verdict; a floor never falls.'`,
  `create table if not exists verdict_store (
    only_row tinyint not null primary key,
    id ${name(32)} not null,
    version int not null,
    flushes bigint unsigned not null default 0
  ) engine = innodb comment 'Identifies this database, also after a failover. Leave its row out of a copy that is used beside it.'`,
]

/**
 * The index that keeps the waiting calls of each operation in the order in which they are due. Tables that 0.3.0 has
 * created lack it.
 */
export const queueIndex = 'verdict_call_queue'

const queueColumns = '(participant, state, begun, called, group_id, operation, due)'

/**
 * Creates `queueIndex`, which needs the INDEX privilege. The table stays readable and writable while the server builds
 * the index.
 */
export const createQueueIndex: string = `create index ${queueIndex} on verdict_call ${queueColumns} algorithm = inplace lock = none`

/** The same for a user who has the ALTER privilege instead. */
export const addQueueIndex: string = `alter table verdict_call add index ${queueIndex} ${queueColumns}, algorithm = inplace, lock = none`

/**
 * The tables that were added after schema version 1. They have no version, so each start creates those that are
 * missing. All times are in UTC. The index `verdict_call_due` orders the calls of each group by their due time.
 */
export const laterTables: readonly string[] = [
  `create table if not exists verdict_call (
    participant ${name(30)} not null,
    call_key ${name(255)} not null,
    group_id ${name(40)} not null,
    called ${name(30)} not null comment 'the participant that makes the call',
    operation ${text} not null,
    input longblob not null,
    due datetime(6) not null,
    at datetime(6),
    tries int not null default 0,
    forgiven int not null default 0,
    begun boolean not null default false,
    state ${name(9)} not null default 'waiting' comment 'waiting, failed, discarded',
    reason text character set utf8mb4,
    otherwise longblob,
    trace text character set utf8mb4,
    primary key (call_key, participant),
    key verdict_call_due (participant, state, begun, called, group_id, due),
    key ${queueIndex} ${queueColumns}
  ) engine = innodb comment 'Calls that wait for a commit, or whose tries have failed. Kept by Verdict; a deleted row is a call that is never made.'`,
  `create table if not exists verdict_schedule (
    participant ${name(30)} not null,
    group_id ${name(40)} not null,
    name ${text} not null,
    text text character set utf8mb4 collate utf8mb4_bin not null,
    last datetime(3) not null,
    primary key (participant, group_id, name)
  ) engine = innodb comment 'The last time of each schedule. Kept by Verdict; a schedule whose row is deleted counts from then on.'`,
]

export const keyTable = 'verdict_idempotency_key'

export const keyExpiryIndex = 'verdict_idempotency_key_expiry'

/** The table is created at the first idempotency key, and has no version. A service without keys never needs it. */
export const createKeyTable: string = `create table if not exists ${keyTable} (
    hash binary(32) not null primary key comment 'of the service and the key',
    id ${name(90)} not null comment 'of the transaction',
    fingerprint ${name(64)} not null,
    value longblob not null,
    expires_at datetime(6) not null comment 'UTC',
    key ${keyExpiryIndex} (expires_at)
  ) engine = innodb comment 'Idempotency keys and their results. Kept by Verdict; a deleted row lets a repeated request run twice.'`

/**
 * The upgrade is only a comment in `schemaSql`, because MySQL has no CREATE INDEX IF NOT EXISTS and the script must
 * work on new and existing tables.
 */
const upgradeNote = `/* If Verdict 0.3.0 has created verdict_call, add its new index with these two statements. Repeat them after a lock timeout.
  set lock_wait_timeout = 1, innodb_lock_wait_timeout = 1
  ${createQueueIndex}
*/`

/** The version of the tables that this version of Verdict uses. */
export const version = 1

/** The options of `schemaSql`. */
export interface MysqlSchemaOptions {
  /**
   * The user that the service connects as, such as `payments` or `payments@10.0.0.%`, if another user runs the SQL. The
   * SQL grants it the privileges that it needs.
   * @default no privileges are granted
   */
  readonly user?: string
}

const rights: readonly (readonly [rights: string, table: string])[] = [
  ['select, insert, delete', 'verdict_branch'],
  ['select, insert, update', 'verdict_floor'],
  ['select, insert, update', 'verdict_store'],
  ['select, insert, update, delete', 'verdict_call'],
  ['select, insert, update', 'verdict_schedule'],
  ['select, insert, delete', keyTable],
]

/**
 * Returns the SQL that creates Verdict's tables, for services whose user may not create tables. Run it in the service's
 * database, with your own migrations. If the tables exist, `mysql()` creates nothing.
 */
export function schemaSql({ user }: MysqlSchemaOptions = {}): string {
  const grants =
    user === undefined ? [] : rights.map(([what, table]) => `grant ${what} on ${table} to ${quotedUser(user)}`)
  const later = laterTables.map((table) => (table.includes(queueIndex) ? `${upgradeNote}\n${table}` : table))
  return [...tables, ...later, createKeyTable, ...grants].map((statement) => `${statement};\n`).join('\n')
}

/** `'app'@'%'` for `app@%`, as GRANT takes it. */
export function quotedUser(user: string): string {
  const at = user.lastIndexOf('@')
  const parts = at < 0 ? [user] : [user.slice(0, at), user.slice(at + 1)]
  return parts.map((part) => `'${part.replaceAll('\\', '\\\\').replaceAll("'", "''")}'`).join('@')
}

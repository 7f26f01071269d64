import type { CallBacklog, CallQueue, DueCalls, DueOptions, FoundDestination } from '@verdict/participant'
import type { CallKey, GroupId, ParticipantName } from '@verdict/protocol'
import type { Connection } from '../connection/connection.ts'
import type { SqlPart } from '../journal/rows-by-key.ts'
import { queueIndex } from '../journal/schema.ts'
import { now } from './time.ts'

// The searches of `verdict_call`. They take no locks. Each reads a limited number of entries from an index that it
// names, in the order of that index, so its cost depends neither on the size of the table nor on its statistics.

const dueIndex = 'verdict_call_due'

const dueForMs = `timestampdiff(microsecond, due, ${now}) div 1000 as dueForMs`

/**
 * A range of an index, and the two columns that follow it there. Rows with the same values in these columns form a run,
 * which is ordered by `due`.
 */
interface Runs {
  readonly index: string
  readonly range: SqlPart
  readonly by: readonly [string, string]
  /** Further columns to return. */
  readonly columns: string
}

/** The values of the two columns that identify a run. */
interface Run<Major extends string, Minor extends string> {
  readonly major: Major
  readonly minor: Minor
}

/**
 * Entries that `listFirstRows` reads with one statement. Short runs then share a round trip, and a long run costs no
 * more than this.
 */
const pageSize = 16

/**
 * Returns the first row of each run, by skipping from one run to the next. GROUP BY can do the same, but reads every
 * entry if the statistics suggest short runs.
 * @param maxRuns the search stops when it has found at least this many
 */
async function listFirstRows<Row extends Run<string, string>>(
  connection: Connection,
  { index, range, by: [major, minor], columns }: Runs,
  maxRuns = Number.POSITIVE_INFINITY,
): Promise<readonly Row[]> {
  const firsts: Row[] = []
  while (firsts.length < maxRuns) {
    const last = firsts.at(-1)
    const after = last ? `and (${major} > ? or ${major} = ? and ${minor} > ?)` : ''
    const rows = await connection.query<Row>(
      `select ${major} as major, ${minor} as minor, ${columns} from verdict_call force index (${index})
        where ${range.text} ${after} order by ${major}, ${minor}, due limit ${pageSize}`,
      [...range.values, ...(last ? [last.major, last.major, last.minor] : [])],
    )
    for (const row of rows) if (!isSameRun(row, firsts.at(-1))) firsts.push(row)
    if (rows.length < pageSize) break
  }
  return firsts
}

function isSameRun(one: Run<string, string>, other: Run<string, string> | undefined): boolean {
  return one.major === other?.major && isSameName(one.minor, other.minor)
}

/**
 * Compares names as their columns do, which ignore trailing spaces. Otherwise the calls of a mistyped name could hide
 * those of the right one.
 */
function isSameName(one: string, other: string): boolean {
  return one.replace(/ +$/, '') === other.replace(/ +$/, '')
}

/** The earliest call in this state for each called participant and group. */
async function listEarliest(
  connection: Connection,
  participant: ParticipantName,
  state: 'waiting' | 'failed',
): Promise<readonly FoundDestination[]> {
  const rows = await listFirstRows<Run<ParticipantName, GroupId> & { readonly dueForMs: number }>(connection, {
    index: dueIndex,
    range: { text: 'participant = ? and state = ? and begun = false', values: [participant, state] },
    by: ['called', 'group_id'],
    columns: dueForMs,
  })
  return rows.map((row) => ({ called: row.major, group: row.minor, dueForMs: row.dueForMs }))
}

/** How long the first waiting call has been due, for each called participant and group that has a due call. */
export async function listFirstCalls(
  connection: Connection,
  participant: ParticipantName,
): Promise<readonly FoundDestination[]> {
  return (await listEarliest(connection, participant, 'waiting')).filter((first) => first.dueForMs >= 0)
}

/**
 * Runs searches that do not find running calls. An attempt has deleted the row of its call without committing, which
 * READ UNCOMMITTED shows. These searches also find new calls that are not committed, so a caller must lock a row before
 * it relies on it.
 */
export async function withoutRunningCalls<T>(connection: Connection, search: () => Promise<T>): Promise<T> {
  await connection.query('set transaction isolation level read uncommitted')
  return await connection.transaction(search)
}

/** Selects due calls. The limit applies to each part of the search, not to the total. */
interface DueSearch extends DueOptions {
  readonly isBegun: boolean
  readonly limit: number
}

/**
 * SQL for the first due calls of some operations in one group. Without the queue index, it also reads the due calls of
 * other operations.
 */
function selectDue(
  participant: ParticipantName,
  group: GroupId,
  { operations, isBegun, limit }: Omit<DueSearch, 'groups'>,
  index: string,
): SqlPart {
  return {
    text: `(select call_key as \`key\`, due from verdict_call force index (${index})
      where participant = ? and state = 'waiting' and begun = ? and called = ? and group_id = ? and operation in (?) and due <= ${now}
      order by due limit ?)`,
    values: [participant, isBegun, participant, group, operations, limit],
  }
}

function unionOf(parts: readonly SqlPart[]): SqlPart {
  return { text: parts.map(({ text }) => text).join(' union all '), values: parts.flatMap(({ values }) => values) }
}

/** Sends several searches as one statement. Unlike a search with `in (…)`, each of them has only one possible plan. */
async function queryAll<Row extends object>(connection: Connection, parts: readonly SqlPart[]): Promise<Row[]> {
  if (parts.length === 0) return []
  const { text, values } = unionOf(parts)
  return await connection.query<Row>(text, values)
}

/** Returns the earliest due calls, up to the limit, or none unless the SQL `condition` holds. */
export async function findDueCalls(
  connection: Connection,
  participant: ParticipantName,
  { groups, ...search }: DueSearch,
  hasQueueIndex: boolean,
  condition = 'true',
): Promise<readonly { readonly key: CallKey }[]> {
  if (groups.length === 0 || search.operations.length === 0) return []
  const { text, values } = unionOf(
    groups.flatMap((group) =>
      hasQueueIndex
        ? search.operations.map((one) => selectDue(participant, group, { ...search, operations: [one] }, queueIndex))
        : [selectDue(participant, group, search, dueIndex)],
    ),
  )
  const select = `select \`key\` from (${text}) found where ${condition} order by due limit ?`
  return await connection.query(select, [...values, search.limit])
}

/** The earliest call of an operation in a group. */
interface QueueHead extends Run<GroupId, string> {
  readonly key: CallKey
  readonly dueForMs: number
  /** Only for calls with an unfinished attempt. */
  readonly tries: number
}

function isRequested({ groups, operations }: DueOptions, { major, minor }: Run<GroupId, string>): boolean {
  return groups.includes(major) && operations.includes(minor)
}

/**
 * Returns the earliest call of every queue that the poll has requested, and those of at least `limit` other queues if
 * there are so many.
 */
async function listHeads(
  connection: Connection,
  participant: ParticipantName,
  { isBegun, limit, ...of }: DueSearch,
): Promise<readonly QueueHead[]> {
  const text = `participant = ? and state = 'waiting' and begun = ? and called = ?`
  const values = [participant, isBegun, participant]
  const columns = `call_key as \`key\`, ${dueForMs}${isBegun ? ', tries - forgiven as tries' : ''}`
  const maxRuns = of.groups.length * of.operations.length + limit
  const runs: Runs = { index: queueIndex, range: { text, values }, by: ['group_id', 'operation'], columns }
  const found = await listFirstRows<QueueHead>(connection, runs, maxRuns)
  const heads = found.map((head) => ({
    ...head,
    minor: of.operations.find((name) => isSameName(name, head.minor)) ?? head.minor,
  }))
  if (heads.length < maxRuns) return heads
  const requested = of.groups.flatMap((group) =>
    of.operations.map((operation) => ({
      text: `(select group_id as major, ? as minor, ${columns} from verdict_call force index (${queueIndex})
        where ${text} and group_id = ? and operation = ? order by due limit 1)`,
      values: [operation, ...values, group, operation],
    })),
  )
  return [...(await queryAll<QueueHead>(connection, requested)), ...heads.filter((head) => !isRequested(of, head))]
}

/** Counts the due calls of each of these queues, up to the limit. */
async function countDue(
  connection: Connection,
  participant: ParticipantName,
  heads: readonly QueueHead[],
  limit: number,
): Promise<readonly (Run<GroupId, string> & { readonly count: number })[]> {
  return await queryAll(
    connection,
    heads.map(({ major, minor }) => {
      const due = selectDue(participant, major, { operations: [minor], isBegun: false, limit }, queueIndex)
      return {
        text: `select ? as major, ? as minor, count(*) as count from ${due.text} found`,
        values: [major, minor, ...due.values],
      }
    }),
  )
}

async function listQueues(
  connection: Connection,
  participant: ParticipantName,
  of: DueOptions,
  limit: number,
): Promise<Omit<DueCalls, 'isEmpty'>> {
  const heads = (isBegun: boolean): Promise<readonly QueueHead[]> =>
    listHeads(connection, participant, { ...of, isBegun, limit })
  const isDue = (head: QueueHead): boolean => head.dueForMs >= 0
  const waiting = await heads(false)
  const begun = await heads(true)
  const interrupted = begun.some(isDue) ? (await withoutRunningCalls(connection, () => heads(true))).filter(isDue) : []
  const runnable = waiting.filter((head) => isDue(head) && isRequested(of, head))
  const counts = await countDue(connection, participant, runnable, limit)

  const all = [...waiting, ...begun.filter((head) => !waiting.some((other) => isSameRun(head, other)))]
  const others = all.filter((head) => !isRequested(of, head)).slice(0, limit)
  const queues = [...all.filter((head) => isRequested(of, head)), ...others].map((head): CallQueue => {
    const isOfQueue = (row: Run<GroupId, string>): boolean => isSameRun(head, row)
    const first = waiting.find(isOfQueue)
    const stranded = interrupted.find(isOfQueue)
    return {
      operation: head.minor,
      group: head.major,
      count: counts.find(isOfQueue)?.count ?? 0,
      ...(first && { first: { key: first.key, dueForMs: first.dueForMs } }),
      ...(stranded && { interrupted: { key: stranded.key, tries: stranded.tries } }),
    }
  })
  return { count: sumOf(counts, limit), hasInterrupted: interrupted.some((head) => isRequested(of, head)), queues }
}

/** Without the queue index, a list of the queues would read every waiting call. So this only counts. */
async function countWithoutQueues(
  connection: Connection,
  participant: ParticipantName,
  of: DueOptions,
  limit: number,
): Promise<Omit<DueCalls, 'isEmpty'>> {
  const waiting = await findDueCalls(connection, participant, { ...of, isBegun: false, limit }, false)
  const begun = await findDueCalls(connection, participant, { ...of, isBegun: true, limit: 1 }, false)
  return { count: waiting.length, hasInterrupted: begun.length > 0 }
}

async function countFailed(
  connection: Connection,
  participant: ParticipantName,
  groups: readonly GroupId[],
  limit: number,
): Promise<number> {
  const found = (await listEarliest(connection, participant, 'failed')).filter(({ group }) => groups.includes(group))
  const counts = await queryAll<{ count: number }>(
    connection,
    found.map(({ called, group }) => ({
      text: `select count(*) as count from (select 1 from verdict_call force index (${dueIndex})
        where participant = ? and state = 'failed' and begun = false and called = ? and group_id = ? limit ?) failed`,
      values: [participant, called, group, limit],
    })),
  )
  return sumOf(counts, limit)
}

function sumOf(rows: readonly { readonly count: number }[], limit: number): number {
  const sum = rows.reduce((total, { count }) => total + count, 0)
  return Math.min(limit, sum)
}

export async function pollCalls(
  connection: Connection,
  participant: ParticipantName,
  of: DueOptions,
  limit: number,
  hasQueueIndex: boolean,
): Promise<DueCalls & CallBacklog> {
  const anyCall = `select 1 from verdict_call force index (${dueIndex}) where participant = ? limit 1`
  if ((await connection.query(anyCall, [participant])).length === 0)
    return { count: 0, hasInterrupted: false, isEmpty: true, failed: 0, dueForMs: 0, queues: [] }
  const due = await (hasQueueIndex ? listQueues : countWithoutQueues)(connection, participant, of, limit)
  const first = await listFirstCalls(connection, participant)
  const local = first.filter(({ called, group }) => called === participant && of.groups.includes(group))
  return {
    ...due,
    isEmpty: false,
    failed: await countFailed(connection, participant, of.groups, limit),
    dueForMs: Math.max(0, ...local.map((one) => one.dueForMs)),
  }
}

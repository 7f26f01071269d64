import type { StoreFinding } from '@verdict/protocol'
import type { Query } from '../server/server-settings.ts'

// The index `call_queue` orders jobs by operation. Tables that 0.3.0 created do not have it, and the outbox also works
// without it.

const definition = `call_queue on verdict.call (participant, state, group_id, called, operation, begun, due) where state <> 'discarded'`

/** SQL: creates the index, and blocks writes to the table until the transaction ends. */
export const createQueueIndex: string = `create index if not exists ${definition}`

/**
 * The statements that create the index without blocking writes. The first removes what an interrupted attempt has left.
 * Neither can run in a transaction.
 */
export const createQueueIndexConcurrently: readonly [drop: string, create: string] = [
  'drop index concurrently if exists verdict.call_queue',
  `create index concurrently if not exists ${definition}`,
]

const isValid = `exists (select from pg_index where indexrelid = to_regclass('verdict.call_queue') and indisvalid)`

const smallTableBytes = 1024 * 1024 // a few thousand jobs, which are indexed within milliseconds

const problem =
  'The index verdict.call_queue is missing or invalid, so a large backlog of one operation slows down the deferred calls of other operations.'

const remedy = `Have the owner of verdict.call run these statements one at a time, outside a transaction: ${createQueueIndexConcurrently.join('; ')};`

/** The warning about a missing index. */
export function missingQueueIndex(cause: string): string {
  return `${problem} ${cause} ${remedy}`
}

/**
 * SQL: creates the index if the table is small and no transaction is writing to it, and otherwise warns. It never waits
 * for the table's lock, because a prepared branch may hold that lock, and every other writer would queue behind the
 * waiting statement.
 */
export const addQueueIndex: string = `do $body$ begin
  if to_regclass('verdict.call_queue') is null and pg_relation_size('verdict.call') <= ${smallTableBytes} then
    begin
      lock table verdict.call in share mode nowait;
      ${createQueueIndex};
    exception when lock_not_available or insufficient_privilege then null;
    end;
  end if;
  if not ${isValid} then
    raise warning using message = $text$${problem}
      ${remedy}$text$;
  end if;
end $body$`

/** What the catalog shows about the index. */
export interface QueueIndexState {
  readonly exists: boolean
  readonly isValid: boolean
  /** Whether the current role owns the table, which creating an index requires. */
  readonly isOwner: boolean
  /** False before PostgreSQL 14.4, whose CREATE INDEX CONCURRENTLY can leave rows out of the index. */
  readonly isConcurrentSafe: boolean
}

/** Returns undefined if the table does not exist. */
export async function readQueueIndex(query: Query): Promise<QueueIndexState | undefined> {
  const [state] =
    await query<QueueIndexState>(`select ${isValid} as "isValid", pg_has_role(relowner, 'usage') as "isOwner",
      current_setting('server_version_num')::integer >= 140004 as "isConcurrentSafe", to_regclass('verdict.call_queue') is not null as exists
    from pg_class where oid = to_regclass('verdict.call')`)
  return state
}

/** What `verdict doctor` reports about the index. */
export async function examineQueueIndex(query: Query): Promise<readonly StoreFinding[]> {
  if ((await readQueueIndex(query))?.isValid !== false) return []
  const cure = `A service whose role owns the table builds the index in the background. If this warning stays: ${remedy}`
  return [{ severity: 'warning', what: problem, cure }]
}

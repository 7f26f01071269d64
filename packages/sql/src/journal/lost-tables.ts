import { type GroupId, groupOf, type StoreFinding, type TransactionId } from '@verdict/protocol'
import { testGroupPrefix, warnOnce } from '@verdict/protocol/internal'
import type { Connector, PooledConnection } from '../connection/pool.ts'

// A schema tool may drop Verdict's tables, because the service's schema does not mention them. An empty journal that
// replaces them would be taken for proof that a transaction has not committed (rule R9). So a journal that is created
// again gets a new identity, and instances that started before cannot use it.

/** What is lost with each table, by the last word of its name. */
const consequences: Readonly<Record<string, string>> = {
  branch:
    'the record of which transactions committed here is lost, so check those that were in doubt against your data',
  floor: 'late messages of old transactions can no longer be recognized',
  call: 'deferred calls that were waiting or had failed are lost and will never be made',
  schedule: 'schedules will not make up for the runs that they have missed',
  idempotency_key: 'a request that is repeated with an earlier idempotency key runs again',
  store: 'the database has lost the identity by which the coordinator group knows it',
}

const prevention = 'Exclude the tables from your schema tool: docs/guides/libraries.md#schema-tools.'

function describeLoss(tables: readonly string[]): string {
  const lost = tables.flatMap((table) => consequences[table.replace(/^verdict[._]/, '')] ?? [])
  const what = tables.length === 1 ? `table ${tables[0]} was` : `tables ${tables.join(', ')} were`
  return `Verdict's ${what} dropped, probably by a schema tool${lost.length === 0 ? '' : `: ${lost.join('; ')}`}.`
}

/** The message for a running service that finds a table missing. */
export function missingTable(table: string): string {
  return `${describeLoss([table])} Verdict's other tables may be gone too. Restart all instances of the service to create them again. ${prevention}`
}

/** The message for a running service that finds another journal than the one that it started with. */
export const replacedJournal: string = `Verdict's tables were emptied or replaced while this instance was running, so it cannot tell which transactions have committed, and deferred calls may be lost. Restart all instances of the service. ${prevention}`

/** The message for a service that finds tables missing at startup. */
export function droppedTables(tables: readonly string[]): string {
  return `${describeLoss(tables)} ${prevention}`
}

/** What an operator sees about missing tables. */
export function findingsOfLoss(tables: readonly string[]): readonly StoreFinding[] {
  if (tables.length === 0) return []
  const cure = `Restart all instances of the service to create them again. ${prevention}`
  return [{ severity: 'error', what: describeLoss(tables), cure }]
}

/** Logs one of these messages once, in production too. */
export function warnOfLoss(message: string): void {
  warnOnce(message, { code: 'VERDICT_TABLES_LOST' })
}

const journals = new WeakMap<object, string>()

/** Returns a connector whose sessions write only to the journal with this identity. */
export function onJournal<Connection extends PooledConnection>(
  identity: string,
  connector: Connector<Connection>,
): Connector<Connection> {
  const open = async (isSpare: boolean): Promise<Connection> => {
    const connection = await connector.open(isSpare)
    journals.set(connection, identity)
    return connection
  }
  return { ...connector, open }
}

/**
 * The identity that the journal must have when a session writes the row of a transaction. Undefined for transactions of
 * `startInProcess`, because test suites empty or recreate all tables between tests while the service keeps running.
 */
export function expectedJournal(connection: object, id: TransactionId): string | undefined {
  return isTestGroup(groupOf(id)) ? undefined : journals.get(connection)
}

/** Whether `startInProcess` has created the group. */
export function isTestGroup(group: GroupId): boolean {
  return group.includes(`_${testGroupPrefix}`) // its only underscore comes before the incarnation
}

/** Why a resource that may not create tables refuses a database. */
export const noJournal: string =
  "This database does not have Verdict's tables in the version of this release. Nothing was changed. Check that the address is that of the service's database."

/** Why `verdict service recover` refuses a login. */
export const needsOwnLogin: string =
  "This database login lacks the rights to finish the service's transactions. Nothing was changed. Use the service's own login, with which it prepared them."

// Logical replication does not copy CREATE TABLE. A subscriber stops at the first row of a published table that it
// lacks, and then receives no changes of the service's own tables either.
import type { StoreFinding } from '@verdict/protocol'
import { warnOnce } from '@verdict/protocol/internal'
import type { Query } from './server-settings.ts'

const selectPublished = `select pubname as name from pg_publication_tables
  where schemaname = 'verdict' and 'verdict.' || tablename = any($1) group by pubname`

/** A role that may not read the publications can still use Verdict. */
const none = (): never[] => []

/**
 * Warns of each publication that includes tables which Verdict has just created.
 * @param from the version of Verdict's tables before that, which is the version that subscribers have
 */
export async function warnIfPublished(query: Query, tables: readonly string[], from: number): Promise<void> {
  for (const { name } of await query<{ name: string }>(selectPublished, [tables]).catch(none))
    warnOnce(
      `Verdict has created ${tables.join(', ')}, which the publication ${name} includes. A subscriber that lacks a published table stops replicating. ${cureFrom(from)} If the subscriber needs Verdict's rows too, then run ALTER SUBSCRIPTION … REFRESH PUBLICATION.`,
      { code: 'VERDICT_TABLE_PUBLISHED' },
    )
}

/** Reports the publications that will include Verdict's tables, in a database that has none yet. */
export async function examinePublications(query: Query): Promise<readonly StoreFinding[]> {
  const found = await query<{ name: string }>('select pubname as name from pg_publication where puballtables').catch(
    none,
  )
  if (found.length === 0) return []
  const what = `A publication for all tables (${found.map(({ name }) => name).join(', ')}) will include the tables that Verdict creates at its first start. A subscriber that lacks them stops replicating.`
  return [{ severity: 'warning', what, cure: `${cureFrom(0)} Do that before you start the service.` }]
}

function cureFrom(version: number): string {
  return `On each PostgreSQL subscriber that lacks the tables, run the SQL that \`verdict postgres schema${version === 0 ? '' : ` --from ${version}`}\` prints.`
}

// A poll steps over the index entries of finished calls until they are vacuumed. By default that happens when a fifth
// of the table is dead, which takes days once the table remembers a week of forwarded calls (see received.ts).
import type { Connection } from '../connection/connection.ts'
import { isServerError } from '../connection/server-error.ts'
import type { Query } from '../server/server-settings.ts'

/** At a steady rate, this share of a week's calls finishes within five minutes. */
const scaleFactor = 0.0005

/** Without `vacuum_index_cleanup`, VACUUM skips the indexes unless 2% of the table's pages have dead rows. */
const tune = `alter table verdict.call set (autovacuum_vacuum_scale_factor = ${scaleFactor}, vacuum_index_cleanup = on)`

/** Below this size, the default leaves too few dead rows to matter. */
const largeTableRows = 10_000

/** An administrator's own values stay. */
const selectUntuned = `select from pg_class where oid = to_regclass('verdict.call')
    and not exists (select from unnest(reloptions) as option where option ~ '^(autovacuum_vacuum_scale_factor|vacuum_index_cleanup)=')`

/**
 * SQL: makes autovacuum visit the table often, if the role owns it. The lock conflicts with no reader or writer, so
 * prepared branches do not delay it. If a vacuum or an index build holds the lock, nothing is changed.
 */
export const tuneAutovacuum: string = `do $body$ begin
  if exists (${selectUntuned} and pg_has_role(relowner, 'usage')) then
    lock table verdict.call in share update exclusive mode nowait;
    ${tune};
  end if;
exception when lock_not_available then null;
end $body$`

/** Ignores a refusal, for example by an event trigger, because the outbox also works without the settings. */
export async function tryToTuneAutovacuum(connection: Connection): Promise<void> {
  await connection.command(tuneAutovacuum).catch((error: unknown) => {
    if (!isServerError(error)) throw error
  })
}

/** The advice of `verdict doctor` for a large table that the service's role could not change. */
export async function adviseOnAutovacuum(query: Query): Promise<readonly string[]> {
  const untuned = await query(`${selectUntuned} and reltuples > ${largeTableRows}`)
  return untuned.map(() => `To keep the polling for deferred calls cheap, have the owner of verdict.call run: ${tune};`)
}

// The gate at which one-phase commits wait while a snapshot is opened. It is an advisory lock for each participant:
// commits share it, and the snapshot takes it exclusively. A lock on a table would conflict with autovacuum, and two
// participants in one database would block each other's gate.

/** SQL: the key of a participant's gate. Instances of all releases must agree on it. */
export function gateOf(participant: string): string {
  return `hashtextextended('verdict gate ' || ${participant}, 0)`
}

/**
 * Far longer than a gate can stay closed. The branch's own lock timeout may be shorter than that, and would abort the
 * commit.
 */
const gateTimeoutMs = 5_000

/** The call by which a trigger function that has the gate is recognised. */
export const gateLock: string = `pg_advisory_xact_lock_shared(${gateOf('new.participant')})`

/** PL/pgSQL, for the journal's trigger: waits until the gate is open, and keeps it open until the commit is visible. */
export const passGate: string = `if not pg_try_advisory_xact_lock_shared(${gateOf('new.participant')}) then
          declare
            branch_timeout text := current_setting('lock_timeout');
          begin
            perform set_config('lock_timeout', '${gateTimeoutMs}', true);
            perform ${gateLock};
            perform set_config('lock_timeout', branch_timeout, true);
          end;
        end if`

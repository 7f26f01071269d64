import { type Mutant, test } from './mutant.ts'

function mutant(fault: string, code: string, replacement: string, name: string): Mutant {
  return { fault, package: 'postgres', code, replacement, caughtBy: [test('postgres/snapshots', name)] }
}

const waits = 'a one-phase commit waits at the closed gate, also for longer than its lock timeout'

/** The gate and the pin of snapshots on PostgreSQL. */
export const postgresSnapshotMutants: readonly Mutant[] = [
  mutant('a one-phase commit on PostgreSQL passes a closed gate', "if new.mode = 'lone' then", 'if false then', waits),
  mutant(
    'a one-phase commit on PostgreSQL times out at the gate',
    'const gateTimeoutMs = 5_000',
    'const gateTimeoutMs = 50',
    waits,
  ),
  mutant(
    'the gate of a hanging instance stays closed on PostgreSQL',
    '`set idle_in_transaction_session_timeout = ',
    '`set lock_timeout = ',
    'the gate of an instance that hangs after close opens, and that spoils the attempt',
  ),
  mutant(
    'a gate that has opened early does not spoil the attempt on PostgreSQL',
    'if (unlocked.rows[0]?.wasHeld !== true) throw gateOpened()',
    '',
    'an attempt is spoiled if its session has lost the gate',
  ),
  mutant(
    'the first read pins a snapshot on PostgreSQL, after the barrier has ended',
    "'select', // the first query takes the snapshot",
    '',
    'a snapshot shows what was committed before the pin, and nothing later',
  ),
  mutant(
    'a statement can leave a snapshot on PostgreSQL',
    'if (!(await isIntact)) throw new BranchMisuseError(leftSnapshot)',
    '',
    'a snapshot refuses to read after a statement has ended its transaction unnoticed',
  ),
  mutant(
    'a snapshot returns the rows of a changed table on PostgreSQL',
    'if (this.#changedTable !== undefined) throw new BranchMisuseError(this.#changedTable)',
    '',
    'a snapshot refuses a table that has changed its shape: truncate entry, then a read of plain',
  ),
  mutant(
    'a new partition hides rows of the default partition on PostgreSQL',
    ' or pg_relation_size(partdefid) > 0',
    '',
    'a snapshot refuses a table that has changed its shape: delete from rest; create table own partition of mixed for values in (1), then a read of mixed where id = 1',
  ),
  mutant(
    'a report can catch the error about a changed table on PostgreSQL',
    'if (this.#changedTable !== undefined) return reason(',
    'if (false) return reason(',
    'a changed table ends the snapshot even if the error is caught and its savepoint is rolled back',
  ),
]

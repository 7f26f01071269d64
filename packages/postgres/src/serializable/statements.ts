// The SQL that makes PostgreSQL order serializable branches by their commits (rule R40). DESIGN.md in the participant's
// folder `serializable` has the proof. All values are names of Verdict's own, whose alphabet is safe inside quotes.
import { randomBytes } from 'node:crypto'
import type { ParticipantName, Turn } from '@verdict/protocol'

/** The start of an anchor's name. Releases before 0.10 look only at names that begin with `verdict_`. */
export const anchorPrefix = 'verdict-anchor_'

/** The part of an anchor's name that is known before it is made. The key and the server's generation follow. */
export function anchorPrefixOf(name: ParticipantName): string {
  return `${anchorPrefix}${name}_`
}

/** Returns a random advisory lock. The next two numbers are valid ones too. */
export function newAnchorKey(): string {
  return String(randomBytes(8).readBigUInt64BE() >> 2n)
}

/** READ WRITE is necessary, because the server ignores some conflicts of a read-only transaction. */
export const beginSerializable = 'begin isolation level serializable read write'

/** An empty sample takes a predicate lock on the whole journal, without reading a row. */
export const readJournal = 'select from verdict.branch tablesample system (0)'

/** Makes an anchor. It holds the lock `key + 1`, by which a branch sees that it exists. */
export function makeAnchor(key: string, gid: string): readonly string[] {
  return [beginSerializable, `select pg_advisory_xact_lock(${key} + 1)`, readJournal, `prepare transaction '${gid}'`]
}

/**
 * Fails with a division by zero unless the anchor exists and the branch is still SERIALIZABLE. The branch shares the
 * lock `key` until it ends, even across a restart, and an anchor is removed only under that lock.
 */
export function joinAnchor(key: string): string {
  return `select 1 / (case when current_setting('transaction_isolation') <> 'serializable' then false
    when pg_try_advisory_xact_lock_shared(${key}) then not pg_try_advisory_xact_lock_shared(${key} + 1)
    else false end)::integer`
}

/** How long a frozen process can hold back the rollback of its anchor. A branch has that long to join. */
export const maxHoldMs = 3_000

/** Holds back `rollBackWhenFree` until the session ends or releases its locks. */
export function holdAnchor(key: string): string {
  return `select pg_advisory_lock(${key} + 2)`
}

/** How long the server waits for a prepared branch. The waiting session would hold up a smart shutdown. */
const maxRollbackWaitMs = 15_000

// It polls, because a queued request for the lock would make `joinAnchor` fail. Each commit releases the snapshot. The
// text has no key, so that it needs only one entry in pg_stat_statements. A process that is killed releases the hold,
// although its anchor may still be flushing.
const lockWhenFree = `do $$ declare
    key int8 := current_setting('verdict.anchor');
    held_until timestamptz := clock_timestamp() + interval '${maxHoldMs} ms';
    wait_until timestamptz := clock_timestamp() + interval '${maxRollbackWaitMs} ms';
  begin loop
    perform pg_sleep(0.025);
    commit;
    continue when clock_timestamp() < held_until and not pg_try_advisory_xact_lock_shared(key + 2);
    continue when held_until > clock_timestamp() and not exists (select from pg_prepared_xacts where gid ~ key::text);
    exit when pg_try_advisory_lock(key);
    if clock_timestamp() > wait_until then
      raise 'A prepared branch still needs this anchor of Verdict. Its service will remove the anchor later.';
    end if;
  end loop; end $$`

/**
 * Rolls an anchor back once no branch depends on it. The commands must be sent as one batch, so that the rollback is
 * skipped unless the lock was granted. DO and ROLLBACK PREPARED are accepted there only directly after a COMMIT.
 */
export function rollBackWhenFree(key: string, gid: string): readonly string[] {
  return [
    ...['begin', `select set_config('verdict.anchor', '${key}', false)`, 'commit', lockWhenFree],
    ...['begin', 'commit', `rollback prepared '${gid}'`, 'select pg_advisory_unlock_all()'],
  ]
}

/** Runs commands and undoes their effects. The server keeps the conflicts that they have caused. */
export function undone(commands: readonly string[]): readonly string[] {
  return ['savepoint verdict_check', ...commands, 'rollback to verdict_check', 'release verdict_check']
}

/** Conflicts with the anchors as a journal row does, but leaves no row. */
export function touchJournal(): readonly string[] {
  return undone([
    "set local verdict.floor = 'elsewhere'",
    `insert into verdict.branch (participant, id, digest, state, xid)
      values ('', '${randomBytes(12).toString('hex')}', '', 'aborted', pg_current_xact_id())`,
  ])
}

/** All work of a branch is inside this savepoint, so that its reads can be validated even after a failed statement. */
export const workSavepoint = 'verdict_work'

/** The longest time for which one branch can delay another through the serial lock. */
export const maxSerialLockWaitMs = 1_000

function lockCall(name: string, participant: ParticipantName, mode: Turn): string {
  const inMode = mode === 'shared' ? `${name}_shared` : name
  return `${inMode}(hashtextextended('verdict turn ${participant}', 0))`
}

/** Takes the serial lock for the session. Inside the branch, the query would fix the read view before it waits. */
export function takeSerialLock(participant: ParticipantName, mode: Turn): readonly string[] {
  return [
    `set local lock_timeout = ${maxSerialLockWaitMs}`,
    `select ${lockCall('pg_advisory_lock', participant, mode)}`,
  ]
}

/** Moves the serial lock from the session to the transaction, which keeps it while it is prepared. */
export function keepSerialLock(participant: ParticipantName, mode: Turn): string {
  const calls = ['pg_try_advisory_xact_lock', 'pg_advisory_unlock'].map((name) => lockCall(name, participant, mode))
  return `select ${calls.join(', ')}`
}

/** SQL: whether an anchor in `pg_prepared_xacts` is so old that any instance may remove it. */
export const isOrphan = `prepared not between clock_timestamp() - interval '2 seconds' and clock_timestamp()`

import { type Catcher, type Mutant, test } from './mutant.ts'

function keys(name: string): readonly Catcher[] {
  return [{ kind: 'test', file: 'packages/postgres/test/keys.integration.test.ts', name }]
}

const standby = keys('R13: a key is replayed only once the synchronous standby has it')

/** The rules K1, K2 and K7 of idempotency keys on PostgreSQL, and R13 for rows that are read. */
export const postgresKeyMutants: readonly Mutant[] = [
  {
    fault: 'idempotency keys: PostgreSQL has no unique index',
    package: 'postgres',
    code: 'hash bytea primary key',
    replacement: 'hash bytea',
    caughtBy: keys('K1: a prepared or committed key refuses a branch that has no claim'),
  },
  {
    fault: 'idempotency keys: PostgreSQL commits although the key was not written',
    package: 'postgres',
    code: 'select 1 / count(*) from stored',
    replacement: 'select count(*) from stored',
    caughtBy: keys('K1: a branch without deferred calls commits only together with its key'),
  },
  {
    fault: 'idempotency keys: PostgreSQL grants a claim without the lock',
    package: 'postgres',
    code: "isLocked ? 'claimed' : 'busy'",
    replacement: "'claimed'",
    caughtBy: keys('K2: a key is busy until its branch is rolled back'),
  },
  {
    fault: 'idempotency keys: PostgreSQL releases the claim of a prepared branch',
    package: 'postgres',
    code: 'case when not pg_try_advisory_xact_lock(',
    replacement: 'case when 0 = (',
    caughtBy: keys('K2: a prepared branch keeps its claim across a crash of the server'),
  },
  {
    fault: 'idempotency keys: PostgreSQL lets the callback release the claim',
    package: 'postgres',
    code: 'this.hasClaim && usesSessionLock(statement.text)',
    replacement: 'false',
    caughtBy: keys('K2: a claim outlasts the advisory locks, the resets and the role of a client'),
  },
  {
    fault: 'idempotency keys: PostgreSQL looks for the key in a read view that is older than the lock',
    package: 'postgres',
    code: 'keepsReadView ? connection.script(',
    replacement: 'false ? connection.script(',
    caughtBy: keys('K2: a SERIALIZABLE session sees a key that is committed just before it gets the lock'),
  },
  {
    fault: 'idempotency keys: PostgreSQL deletes keys that have not expired',
    package: 'postgres',
    code: 'where expires_at <= now()',
    replacement: '',
    caughtBy: keys('K7: the clean-up deletes only expired keys, in batches, and skips locked ones'),
  },
  {
    fault: 'idempotency keys: PostgreSQL waits for a locked key in the clean-up',
    package: 'postgres',
    code: 'order by expires_at limit $1 for update skip locked',
    replacement: 'order by expires_at limit $1',
    caughtBy: keys('K7: the clean-up deletes only expired keys, in batches, and skips locked ones'),
  },
  {
    fault: 'idempotency keys: PostgreSQL replays a key that is not replicated',
    package: 'postgres',
    code: 'row.hasStandby ? undefined : storedKey(row)',
    replacement: 'storedKey(row)',
    caughtBy: standby,
  },
  {
    fault: 'idempotency keys: PostgreSQL takes a key for replicated after a cancelled wait',
    package: 'postgres',
    code: 'return !connection.unconfirmed',
    replacement: 'return true',
    caughtBy: keys('R13: confirmKey does not return a key after a cancelled wait for the standby'),
  },
  {
    fault: 'R13: PostgreSQL sweeps a row that is not replicated',
    package: 'postgres',
    code: 'rows.some(({ isLogged }) => isLogged)',
    replacement: 'false',
    caughtBy: [test('postgres/row-lookup', 'a sweep lists a committed row only once the synchronous standby has it')],
  },
]

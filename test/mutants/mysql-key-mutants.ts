import { type Mutant, test } from './mutant.ts'

function mutant(fault: string, code: string, replacement: string, title: string, kind = 'MariaDB'): Mutant {
  const caughtBy = [test('mysql/branches', `on ${kind} > idempotency keys > ${title}`)]
  return { fault: `idempotency keys: the MySQL resource ${fault}`, package: 'mysql', code, replacement, caughtBy }
}

const prepared = 'a prepared key stays busy after a crash of the server (K2)'
const cleanup = 'the clean-up deletes a bounded batch of expired keys, and skips locked rows (K7)'
const replica = test(
  'mysql/semi-synchronous',
  'on MariaDB with AFTER_COMMIT, every report of a commit waits for the replica',
)

/** The rules of idempotency keys in MySQL and MariaDB, and R13 for rows that are read. */
export const mysqlKeyMutants: readonly Mutant[] = [
  mutant(
    'commits although the key is taken',
    'return keyTaken',
    'return undefined',
    'a branch that has lost its claim cannot store the key again (K1)',
  ),
  mutant(
    'ignores the claim of an open branch',
    ' && lock?.isHeld === 1',
    '',
    'a claim outlasts a change of the isolation level, and blocks only its key (K2)',
  ),
  mutant(
    'creates a dropped table silently',
    'await wasDropped(connection, hash)',
    'false',
    'a table of keys that is created again causes a warning, but a new one does not',
  ),
  mutant('misses a prepared key on MySQL', ' for share nowait', '', prepared, 'MySQL'),
  mutant('misses a prepared key on MariaDB', 'columns} lock in share mode', 'columns}', prepared),
  mutant('deletes keys before they expire', '`expires_at <= ', '`true or ', cleanup),
  mutant('waits for a lock in its clean-up', 'isExpired} for update skip locked', 'isExpired} for update', cleanup),
  mutant(
    'takes any lock for a taken key',
    'await isWritten(key.hash)',
    'true',
    'a lock on a gap of the table is a lock timeout, and not a taken key',
  ),
  {
    fault: 'idempotency keys: the MySQL resource replays a key that is not replicated',
    package: 'mysql',
    code: 'await flush(connection) // a replay',
    replacement: '// a replay',
    caughtBy: [replica],
  },
  {
    fault: 'R13: the MySQL resource sweeps a row that is not replicated',
    package: 'mysql',
    code: 'gone.length < rows.length',
    replacement: 'false',
    caughtBy: [replica],
  },
]

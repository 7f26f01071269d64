import { type Mutant, test } from './mutant.ts'

function mutant(fault: string, code: string, replacement: string, title: string, kind = 'MariaDB'): Mutant {
  const caughtBy = [test('mysql/branches', `on ${kind} > idempotency keys > ${title}`)]
  return { fault: `idempotency keys: the MySQL resource ${fault}`, package: 'mysql', code, replacement, caughtBy }
}

const prepared = 'a prepared key stays busy after a crash of the server (K2)'
const cleanup = 'the clean-up deletes a bounded batch of expired keys, and skips locked rows (K7)'

/** The rules of idempotency keys in MySQL and MariaDB. */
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
  mutant('misses a prepared key on MySQL', ' for share nowait', '', prepared, 'MySQL'),
  mutant('misses a prepared key on MariaDB', 'columns} lock in share mode', 'columns}', prepared),
  mutant('deletes keys before they expire', '`expires_at <= ', '`true or ', cleanup),
  mutant('waits for a lock in its clean-up', 'isExpired} for update skip locked', 'isExpired} for update', cleanup),
]

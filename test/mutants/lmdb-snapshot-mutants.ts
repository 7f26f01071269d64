import { type Mutant, test } from './mutant.ts'

function mutant(fault: string, code: string, replacement: string, name: string): Mutant {
  return { fault, package: 'lmdb', code, replacement, caughtBy: [test('lmdb/snapshots', name)] }
}

/** The gate, the read transaction and the backup of snapshots on LMDB. */
export const lmdbSnapshotMutants: readonly Mutant[] = [
  mutant(
    'a one-phase commit on LMDB passes a closed gate',
    'this.#closures.size === 0 ? commit()',
    'true ? commit()',
    'a commit that waits at the gate goes before a later snapshot, and is seen by it',
  ),
  mutant(
    'the gate on LMDB does not wait for a commit in progress',
    'this.#commits.add(committing)',
    '',
    'close waits until a one-phase commit in progress is visible, and fails if that takes too long',
  ),
  mutant(
    'a reader hides a failed meta page of LMDB',
    'for (const release of this.#readers) release(failure)',
    '',
    'a failed write ends all snapshots, so that their read transactions cannot hide a failed meta page',
  ),
  mutant(
    'a backup of LMDB has prepared branches',
    "if (space !== 'prepared') await",
    'await',
    'a backup has the data, journal, floors, deferred calls and schedules of its snapshot, and no prepared branch',
  ),
]

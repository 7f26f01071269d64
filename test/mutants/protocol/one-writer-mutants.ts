import { attack, conformance, search, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** Transactions of which only one branch has written: the others end first (rule R9). */
export const oneWriterMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R9',
    fault: 'a branch ends as one that has only read, though it has written unseen',
    package: 'testing',
    code: `backend.hasEffects() || backend.mustKeepLocks(false) ? 'written' : backend.commit()`,
    replacement: `backend.mustKeepLocks(false) ? 'written' : backend.commit()`,
    caughtBy: [attack('one-writer', "R9: writes that a branch's replies did not report are committed with the rest")],
  },
  {
    rule: 'R9',
    fault: 'LMDB ends a branch that has written before the others',
    package: 'lmdb',
    code: `if (this.hasWritten) return { kind: 'written' }`,
    replacement: `if (this.hasWritten && this.#transaction.writes.size === 0) return { kind: 'written' }`,
    caughtBy: [
      conformance(
        'lmdb',
        'endReadOnly of a branch that has written: it keeps its locks, has no effect yet, and may commit',
      ),
    ],
  },
  {
    rule: 'R7',
    fault: 'LMDB frees a key that is locked to be changed before the outcome',
    package: 'lmdb',
    code: `if (this.hasWritten) return { kind: 'written' }`,
    replacement: `if (this.#transaction.writes.size > 0) return { kind: 'written' }`,
    caughtBy: [
      conformance('lmdb', 'endReadOnly: a key that was read to be changed stays locked, though nothing was written'),
    ],
  },
  {
    rule: 'R7',
    fault: 'PostgreSQL rolls back what a serializable branch has read, and never checks it',
    package: 'postgres',
    code: "way === 'commit' || state.isolation === 'serializable'",
    replacement: "way === 'commit'",
    caughtBy: [
      test('postgres/preparing', 'reads of a serializable transaction count only once it has committed (prepare)'),
      test('postgres/preparing', 'reads of a serializable transaction count only once it has committed (endReadOnly)'),
    ],
  },
  {
    rule: 'R9',
    fault: "a branch of the caller's own process that is gone passes for one that has only read",
    package: 'client',
    code: `if (end.kind === 'refused') throw new TransactionAborted(transaction.id, { ...end.reason, participant }, false)`,
    replacement: `if (end.kind === 'refused') return 'read-only'`,
    caughtBy: [
      test(
        'testing/local',
        'a transaction does not commit on data that local work read in a branch that has already ended',
      ),
      attack('one-writer', 'R7, R9: nothing is committed on what was read in a branch whose locks were free meanwhile'),
    ],
  },
  {
    rule: 'R9',
    fault: `the writer's commit is requested before the readers have replied`,
    package: 'client',
    code: 'branchesLeft(called, await endReaders(state.context, transaction, readers))',
    replacement: `(endReaders(state.context, transaction, readers).catch(() => undefined),
    called.filter(({ participant }) => !readers.some((reader) => reader.participant === participant)))`,
    caughtBy: [
      attack('one-writer', 'R7, R9: nothing is committed on what was read in a branch whose locks were free meanwhile'),
    ],
  },
  {
    rule: 'R9',
    fault: 'a branch that is gone passes for one that has only read',
    package: 'participant',
    code: `return reply({ kind: 'refused', reason: branch.reason ?? unknownBranch })`,
    replacement: `return reply({ kind: 'read-only' })`,
    caughtBy: [
      search('one writer'),
      attack('one-writer', 'R7, R9: nothing is committed on what was read in a branch whose locks were free meanwhile'),
    ],
  },
  {
    rule: 'R5',
    fault: 'another opening speaks for the one that the client has read in',
    package: 'participant',
    code: 'const isThisOpening = token === branch.token && calls === started',
    replacement: 'const isThisOpening = calls > 0',
    caughtBy: [
      test(
        'participant/end-read-only',
        'is refused under another token, with other calls, and at an instance that does not have it',
      ),
    ],
  },
  {
    rule: 'R5',
    fault: 'an instance that has no branch reports that it has only read',
    package: 'participant',
    code: "this.#context.publisher.endReadOnlyAnswer(replyTo, message, { kind: 'refused', reason: unknownBranch })",
    replacement: "this.#context.publisher.endReadOnlyAnswer(replyTo, message, { kind: 'read-only' })",
    caughtBy: [
      test(
        'participant/end-read-only',
        'is refused under another token, with other calls, and at an instance that does not have it',
      ),
    ],
  },
  {
    rule: 'R1',
    fault: 'a branch that has replied that it has written is left out of the list',
    package: 'client',
    code: `ends.get(participant) !== 'read-only'`,
    replacement: '!ends.has(participant)',
    caughtBy: [
      search('one writer'),
      attack(
        'one-writer',
        'R1, R9: all that have not ended vote: if one of two writers is gone, the other one does not commit',
      ),
    ],
  },
  {
    rule: 'R17',
    fault: 'one writer decides under a kept id',
    package: 'client',
    code: `if (parseId(id).mark === 'kept') return 'its id is an idempotency key'`,
    replacement: `parseId(id)`,
    caughtBy: [attack('one-writer', 'R9, R17: under a kept id the log decides, and a second run does not pay again')],
  },
  {
    rule: 'R9',
    fault: 'one writer decides, although the callback has read the id and needs a record of the outcome',
    package: 'client',
    code: 'return hasReadId && byParticipant.size > 1 ?',
    replacement: 'return hasReadId && byParticipant.size > 9 ?',
    caughtBy: [attack('one-writer', 'R9: a transaction whose callback has read the id gets a record')],
  },
  {
    rule: 'R9',
    fault: 'a commit in one phase leaves no row, though callbacks have run after it',
    package: 'participant',
    code: 'rowAlways: rowAlways || !this.callbacks.isEmpty',
    replacement: 'rowAlways',
    caughtBy: [
      attack('one-writer', 'R9: a commit that something has waited for leaves a row, though its branch had only read'),
    ],
  },
  {
    rule: 'R9',
    fault: 'a participant that does not report whether it has written counts as read-only',
    package: 'client',
    code: 'all.filter(({ written }) => written === false)',
    replacement: 'all.filter(({ written }) => written !== true)',
    caughtBy: [
      attack('one-writer', 'R9: a participant without the optional parts receives no request that it does not know'),
    ],
  },
]

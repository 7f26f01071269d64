import { type Mutant, test } from './mutant.ts'

function mutant(fault: string, code: string, replacement: string, title: string): Mutant {
  const caughtBy = [test('mysql/branches', `on MariaDB > groups of statements > ${title}`)]
  return { fault: `a group of MySQL statements ${fault}`, package: 'mysql', code, replacement, caughtBy }
}

const noVote = (statement: string, fault: string): string =>
  `a branch does not vote to commit if "${statement}" ${fault}`

const noWrongOutcome = (statement: string, fault: string): string =>
  `a one-phase commit reports no wrong outcome if "${statement}" ${fault}`

/** How MySQL and MariaDB send several statements in one write. */
export const mysqlGroupMutants: readonly Mutant[] = [
  mutant(
    'hides that the lock timeout was not set',
    'if (shortened instanceof Error) return this.#refuse(shortened)',
    '',
    noVote('set innodb_lock_wait_timeout', 'fails'),
  ),
  mutant(
    'hides the error of XA END',
    '[lateWaitPoint, idle, prepared, kept].find(',
    '[prepared, kept].find(',
    noVote('xa end', 'takes effect, but reports an error'),
  ),
  mutant(
    'is refused although its XA PREPARE may have arrived',
    'idle instanceof Error && errorNumber(prepared) === errorNumbers.wrongState',
    'idle instanceof Error',
    noVote('xa end', 'loses its reply'),
  ),
  mutant(
    'is refused before the rollback of its XA PREPARE is durable',
    'this.#undoLast(failure, !(prepared instanceof Error))',
    'this.#undoLast(failure, false)',
    'a rollback after XA PREPARE is flushed before the branch is refused',
  ),
  mutant(
    'commits although XA END has reported an error',
    'if (idle instanceof Error) return this.#refuse(idle)',
    '',
    noWrongOutcome('xa end', 'takes effect, but reports an error'),
  ),
  mutant(
    'is refused although its XA COMMIT may have arrived',
    'if (ended instanceof Error) return this.#leaveInDoubt()',
    'if (ended instanceof Error) return this.#refuseWith(connectionLost)',
    noWrongOutcome('xa commit', 'loses its reply'),
  ),
  mutant(
    'resets a session of MariaDB before XA COMMIT has succeeded',
    'connection.sendTogether(sendBothPhases)',
    'connection.resetAfter(sendBothPhases)',
    'a one-phase commit needs four round trips, and only MariaDB needs another for its reset',
  ),
  mutant(
    'keeps a session whose reset has failed',
    'if (error) this.destroy()',
    '',
    'no branch runs on a session whose "reset" fails',
  ),
  mutant(
    'includes a listener that changes the character set',
    "method === 'query' && setsLevel.test(options.sql)",
    "method === 'query'",
    'text is stored as on the pool after a listener has changed the character set without tracking',
  ),
  mutant(
    'is sent through a proxy',
    'if (proxy !== undefined) return proxy',
    '',
    'a proxy gets one statement at a time',
  ),
]

import { inFile, type Mutant, test } from './mutant.ts'

function mutant(fault: string, code: string, replacement: string, title: string): Mutant {
  const caughtBy = [test('mysql/branches', `on MariaDB > waiting for commits (R38) > ${title}`)]
  return { fault: `R38: the MySQL resource ${fault}`, package: 'mysql', code, replacement, caughtBy }
}

/** How MySQL and MariaDB wait for earlier commits. */
export const mysqlWaitMutants: readonly Mutant[] = [
  mutant(
    'reads without waiting',
    'if (isWatched) this.#waitForCommits()',
    '',
    'begin takes no read view before the wait has ended',
  ),
  mutant(
    'takes a consistent snapshot without waiting',
    'if (first.length > 0) this.#waitForCommits()',
    '',
    'start transaction with consistent snapshot takes no read view before the wait has ended',
  ),
  mutant(
    'sends a delayed statement after the rollback',
    'this.#sql.cancelWait()',
    '',
    'a rollback ends the wait, and the delayed statement is never sent',
  ),
  mutant(
    'does not report its statements',
    'if (isWatched) this.#hooks?.afterStatement()',
    'void isWatched',
    'a statement that fails is reported too',
  ),
  mutant(
    'counts a write behind a view as no change',
    'this.#isUnchanged = hasWrite === false',
    'this.#isUnchanged = true',
    'a branch votes unchanged only if nothing has written: select * from bumping',
  ),
  mutant(
    'lists only the branches of its instance',
    'if (known.length < names.size) return undefined',
    '',
    'the list takes one query for branches of this instance, and includes those of others',
  ),
  {
    fault: 'R38: the MySQL resource keeps a session that may no longer list prepared transactions',
    package: 'mysql',
    code: 'if (errorNumber(error) === errorNumbers.noPrivilege) connection.destroy()',
    replacement: '',
    caughtBy: [inFile('test/processes/libraries/mysql-libraries', 'is replaced after its account has been dropped')],
  },
]

import { inFile, type Mutant, test } from './mutant.ts'

function mutant(fault: string, code: string, replacement: string, title: string): Mutant {
  const caughtBy = [test('mysql/branches', `on MariaDB > the clients of a branch > ${title}`)]
  return { fault, package: 'mysql', code, replacement, caughtBy }
}

function atStart(fault: string, code: string, replacement: string, title: string): Mutant {
  const caughtBy = [test('mysql/branches', `on MariaDB > at REPEATABLE READ > ${title}`)]
  return { fault, package: 'mysql', code, replacement, caughtBy }
}

function repeated(when: string, code: string, replacement: string, title: string): Mutant {
  const caughtBy = [test('mysql/lock-retries', title)]
  return { fault: `a MySQL statement is repeated ${when}`, package: 'mysql', code, replacement, caughtBy }
}

function weaker(fault: string, code: string, replacement: string, name: string): Mutant {
  const caughtBy = [{ kind: 'test', file: 'test/processes/libraries/mysql-tls.slow.test.ts', name } as const]
  return { fault: `a MySQL connection ${fault}`, package: 'mysql', code, replacement, caughtBy }
}

function skipped(what: string, code: string, replacement: string, name: string): Mutant {
  const caughtBy = [{ kind: 'test', file: 'test/processes/libraries/mysql-pool-layers.slow.test.ts', name } as const]
  return { fault: `a MySQL branch skips ${what}`, package: 'mysql', code, replacement, caughtBy }
}

/**
 * The rules for TLS, repeated statements, the isolation level, the read view, the named locks and the lent connections
 * of a branch on MySQL.
 */
export const mysqlClientMutants: readonly Mutant[] = [
  {
    fault: 'a prepared statement of mysql2 writes to a second database',
    package: 'mysql',
    code: 'refusalOf(this, command.statement.query, command.onResult) ?? ',
    replacement: '',
    caughtBy: [inFile('test/processes/libraries/second-database', 'is checked like execute')],
  },
  {
    fault: 'a prepared statement of mysql2 loses its transaction in its callback',
    package: 'mysql',
    code: 'AsyncResource.bind(command.onResult)',
    replacement: 'command.onResult',
    caughtBy: [inFile('test/processes/libraries/second-database', 'is checked like execute')],
  },
  {
    fault: "a tracer of mysql2 sees Verdict's calls of query",
    package: 'mysql',
    code: 'isInternal: true, ',
    replacement: '',
    caughtBy: [inFile('test/processes/telemetry/mysql-statements', '(compress: false)')],
  },
  {
    fault: "a tracer of mysql2 sees Verdict's commands",
    package: 'mysql',
    code: 'command.constructor = VerdictQuery',
    replacement: '',
    caughtBy: [inFile('test/processes/telemetry/mysql-statements', '(compress: false)')],
  },
  mutant(
    'overlapping clients share a MySQL variable silently',
    'this.#shared.doubtSettings()',
    'void 0',
    'a variable of an overlapping client is refused',
  ),
  {
    fault: 'a MySQL branch outlives its budget while the server sends a result',
    package: 'mysql',
    code: ", 'net_write_timeout']",
    replacement: ']',
    caughtBy: [test('mysql/branches', 'on MariaDB > a branch whose result is not read ends with its budget')],
  },
  mutant(
    'a MySQL branch ignores the READ COMMITTED of its first inner transaction',
    'const mayChange = !this.#isFixed',
    'const mayChange = !this.#isFixed && rank(level) > rank(this.#level)',
    'the first transaction gets READ COMMITTED, also for a subquery after a lock',
  ),
  {
    fault: 'a write in a read-only MySQL database counts as a mistake of the code, and is not retried',
    package: 'mysql',
    code: 'this.#host.connection.defaults.isReadOnly ? {',
    replacement: 'false ? {',
    caughtBy: [test('mysql/branches', 'the server refuses select * from entry for update, and it may be retried')],
  },
  atStart(
    'a MySQL resource starts at REPEATABLE READ',
    'if (!allowRepeatableRead && !isRecoveryOnly)',
    'if (false)',
    'the start fails however the database is given, and only allowRepeatableRead prevents that',
  ),
  atStart(
    'the recovery of a MySQL service is refused at REPEATABLE READ',
    '!allowRepeatableRead && !isRecoveryOnly',
    '!allowRepeatableRead',
    'a pool that chooses READ COMMITTED starts, and so does recovery',
  ),
  skipped(
    'the code that the service has put above its pool',
    'substitutes.has(method) ||',
    'true ||',
    'runs for each query, and its choice ends with the branch',
  ),
  skipped(
    'the getConnection of a pool that it cannot join',
    'if (!isPlain && !canJoin) throw',
    'if (false) throw',
    'is refused if the driver has other internals',
  ),
  weaker(
    'accepts any certificate',
    "rejectUnauthorized: level.startsWith('verified')",
    'rejectUnauthorized: false',
    'refuses a certificate of another CA',
  ),
  weaker(
    'accepts any host name',
    "verifyIdentity: level === 'verified'",
    'verifyIdentity: false',
    'refuses a certificate of another host',
  ),
  weaker(
    'takes an IP address for localhost',
    "Reflect.set(socket, '_host', host)",
    'void 0',
    'by a certificate for localhost',
  ),
  weaker(
    "drops the pool's TLS at a direct address",
    'resolveTls(ssl, parameters, inherited)',
    'resolveTls(ssl, parameters)',
    'give the protection verified-ca',
  ),
  weaker(
    'drops the TLS that its pool ignores',
    'if (ignored.length === 0) return options',
    'return options',
    'that pool ignores is honoured, with a warning',
  ),
  repeated(
    'behind a stuck holder',
    '!hasQueueAdvanced(attempt, sender.activity) || ',
    '',
    'only while its row gets new holders',
  ),
  repeated(
    'after a deadlock',
    'if (errorNumber(error) !== errorNumbers.lockTimeout) throw error\n        if (!hasQueueAdvanced(',
    'if (!hasQueueAdvanced(',
    'has rolled back the whole transaction',
  ),
  repeated(
    'although the timeout has undone its transaction',
    ' && !this.#connection.rollsBackOnTimeout',
    '',
    'has rolled back the whole transaction',
  ),
  repeated('although it may have changed a variable', '!this.#hasSessionState && ', '', 'which a trigger may change'),
  repeated('with values that its first run has changed', 'readsSessionValue(text) || ', '', 'reads @@identity'),
  repeated('after it has inserted some of its rows', ' || inserts(text)', '', 'inserts several rows'),
  repeated('out of order', 'isUndone && isLast', 'isUndone', 'that Verdict has sent on the connection'),
  repeated(
    'after its branch has ended',
    'isLast && !this.#ended',
    'isLast',
    'for update is not repeated after the end of its branch',
  ),
  repeated(
    'together with one that has succeeded',
    ' && !/;\\s*[^\\s;]/.test(text) && !hasOwnLimit',
    ' && !hasOwnLimit',
    'follows another in one text',
  ),
  mutant(
    'a later MySQL transaction changes the level of its branch',
    'const mayChange = !this.#isFixed',
    'const mayChange = true',
    'are refused for a lower level in a later transaction',
  ),
  mutant(
    'the restart of a MySQL branch drops a shared lock',
    ')) this.#canRestart = false',
    ')) void 0',
    'are refused for a lower level after a shared lock',
  ),
  mutant(
    'MySQL is not asked for the level that a procedure has set',
    'this.#mayHaveNewDefaults ||= mayChangeSession(statement)',
    '',
    'are refused for a level that a procedure has set',
  ),
  mutant(
    'a single MySQL statement runs below its level',
    'if (!isAlike) this.#reportLevel(modes.level)',
    '',
    'are refused for a single statement below its level',
  ),
  mutant(
    'a read-only MySQL transaction writes',
    'if ((await before) !== (await after) && !this.#waitFailure)',
    'if (false)',
    'are refused for a write in a read-only transaction',
  ),
  mutant('MySQL drops AND CHAIN from a COMMIT', 'if (hasUnknownMode || ', 'if (', 'are refused for COMMIT AND CHAIN'),
  mutant(
    'MySQL drops the statement behind a COMMIT',
    "if (rest.includes(';'))",
    'if (false)',
    'a statement behind COMMIT is refused',
  ),
  mutant(
    'a MySQL read after a lock uses an older view',
    'transaction.isAheadOfView = true',
    '',
    'are refused for a read without a key after an upsert',
  ),
  mutant(
    'MySQL code for READ COMMITTED locks, and then reads from the view of a report',
    'isAhead ? oldView : this.#singleAheadOfView',
    'isAhead ? oldView : undefined',
    'are refused for a lock and a read after a report',
  ),
  mutant(
    'a MySQL read by a key is sent without its lock',
    'return { ...call, options: { ...call.options, sql } }',
    'return call',
    'commit if a read by a key after a lock is current',
  ),
  mutant(
    'GET_LOCK in a MySQL routine goes unnoticed',
    'this.#add(routine.text)',
    'void 0',
    'are refused for GET_LOCK in a function of a procedure',
  ),
  mutant(
    'the routines of a MySQL schema that only a routine names go unread',
    'while (this.#schemas.hasUnread)\n    return lockFunctions',
    'while (false)\n    return lockFunctions',
    'are refused for GET_LOCK in a schema that only a routine names',
  ),
  mutant(
    'the routines of the MySQL schema of USE go unread',
    '.test(text)) this.#schemas.note(text)',
    '.test(text)) void 0',
    'are refused for GET_LOCK in the schema of USE',
  ),
  mutant(
    'dynamic SQL hides the routines of a MySQL schema',
    "if (this.#words.has('execute')) this.#schemas.noteAll()",
    '',
    'are refused for GET_LOCK in a schema whose name is built',
  ),
  mutant(
    'each MySQL branch reads the routines of all schemas',
    "const isScan = this.#scan === 'needed' ||",
    'const isScan = true ||',
    'routines are not read from the schemas of other tenants',
  ),
  mutant(
    'the settings of a destroyed MySQL client stay unnoticed',
    'this.#shared.discard(client)',
    '',
    'a setting does not outlast destroy unnoticed',
  ),
  {
    fault: 'MySQL is not asked whether a procedure has hidden its ROLLBACK',
    package: 'mysql',
    code: 'this.#connection.hasSentCommands = true',
    replacement: 'void 0',
    caughtBy: [test('mysql/branches', 'a procedure that hides the errors of "rollback" is refused')],
  },
  mutant(
    'a paused MySQL client gets rows',
    'while (this.#sender?.resumed()) await this.#sender.resumed()',
    '',
    'a paused client gets no rows until it is resumed, while other clients work',
  ),
]

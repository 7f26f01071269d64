import { type Mutant, test } from './mutant.ts'

function rule(fault: string, code: string, replacement: string, title: string): Mutant {
  return { fault, package: 'postgres', code, replacement, caughtBy: [test('postgres/session-state', title)] }
}

function layerRule(fault: string, code: string, replacement: string, name: string): Mutant {
  const file = 'test/processes/libraries/pg-pool-layers.slow.test.ts'
  return { fault, package: 'postgres', code, replacement, caughtBy: [{ kind: 'test', file, name }] }
}

function customCallRule(fault: string, code: string, replacement: string, name: string): Mutant {
  const file = 'test/processes/libraries/pool-queues.test.ts'
  return { fault, package: 'sql', code, replacement, caughtBy: [{ kind: 'test', file, name }] }
}

/** The rules for code that asks a PostgreSQL branch for more than one transaction can give. */
export const postgresSessionMutants: readonly Mutant[] = [
  rule(
    "the SET of a function's UPDATE is taken for a setting",
    "source.replace(joinedUpdate, '$1columns')",
    'source',
    'commits if that is no setting',
  ),
  rule(
    "a function's change of a setting of the server is overlooked",
    ' || serverSettings.includes(name)',
    '',
    'is refused if that is a setting',
  ),
  {
    fault: 'overlapping clients share a setting silently',
    package: 'postgres',
    code: 'this.#shared.doubtSettings()',
    replacement: 'void 0',
    caughtBy: [test('postgres/session-state', 'a setting of an overlapping client is refused')],
  },
  {
    fault: 'overlapping clients share the setting of a function silently',
    package: 'postgres',
    code: 'this.#scopes.note(statement, source)',
    replacement: 'void 0',
    caughtBy: [test('postgres/session-state', 'a function of an overlapping client is refused')],
  },
  {
    fault: 'the changes of overlapping clients fill the memory',
    package: 'sql',
    code: 'changes.seen.length <= maxChanges',
    replacement: 'true',
    caughtBy: [test('sql/own-settings', 'the memory for changes is bounded, and a foreign change is not forgotten')],
  },
  {
    fault: 'reserved connections do not count as overlapping clients',
    package: 'sql',
    code: 'this.#reservations.add(release)',
    replacement: '',
    caughtBy: [
      {
        kind: 'test',
        file: 'test/processes/libraries/postgres-js.test.ts',
        name: 'a query before the release of a reserved connection with a setting',
      },
    ],
  },
  {
    fault: 'a lasting setting follows a local one silently',
    package: 'postgres',
    code: 'this.#shared.doubtSettings(lastingAfterLocal)',
    replacement: 'void 0',
    caughtBy: [test('postgres/session-state', 'a lasting setting after a local one is refused')],
  },
  {
    fault: 'PostgreSQL keeps a silent branch for longer, because its timeout is rounded up',
    package: 'postgres',
    code: 'mostMs - (mostMs %',
    replacement: 'mostMs + (mostMs %',
    caughtBy: [test('postgres/timeouts', 'the limit on silence lasts beyond the budget, by at most a second')],
  },
  rule(
    'the branch of a vanished host outlives its budget on PostgreSQL',
    'silenceMs !== undefined && hasTcpTimeout',
    'false',
    'keeps the TCP timeouts of the branch after reset all',
  ),
  rule(
    'a lowered branch loses an update after a sum',
    'if (!isLocked && rows[0]',
    'if (false && rows[0]',
    'no update is lost after a read that cannot lock: select sum(cents) from account',
  ),
  rule(
    'a branch ignores the READ COMMITTED of its first inner transaction',
    'const canChange = this.#outer.isFresh()',
    'const canChange = this.#outer.isFresh() && rankOf(requested) > rankOf(level)',
    'the first inner transaction gets READ COMMITTED',
  ),
  rule(
    'a guest replaces the level that an open transaction has named',
    'canChange ? this.#namedLevelOtherThan(requested) : undefined',
    'undefined as string | undefined',
    'protects both: default, serializable, begin',
  ),
  rule(
    'a guest takes REPEATABLE READ away, and nothing replaces it',
    ', !isSerializable)',
    ', false)',
    'locks what REPEATABLE READ reads: repeatable read, begin',
  ),
  {
    fault: "a listener's statement gives up before the transaction that follows it",
    package: 'sql',
    code: ' || call !== undefined) && !this.#refusal',
    replacement: ') && !this.#refusal',
    caughtBy: [test('postgres/listener-turn.timed', 'waits for its turn beyond the lock timeout')],
  },
  rule(
    'a lowered branch reads without locks',
    'return this.#withoutView.has(transaction)',
    'return false',
    'the rows that are read after a later begin are locked',
  ),
  rule(
    'a single read of a lowered branch takes no locks',
    'return this.#isLowered && this.#state.defaultLevel',
    'return false && this.#state.defaultLevel',
    'the rows that a later single statement reads are locked',
  ),
  layerRule(
    'a client inherits a tenant despite its reset',
    'shared.check(inheritedAfterReset)',
    'return',
    'is also refused if the reset came before all settings of the branch',
  ),
  rule(
    'a statement commits after its query_timeout',
    'this.#shared.refuse(new BranchMisuseError(message), true)',
    '',
    'a client that sets up its session > gets the error of pg after query_timeout, and the statement never commits',
  ),
  rule(
    "RESET ALL removes another client's tenant",
    ' || this.#checks.skipsReset(client)',
    '',
    'does not reset the settings of another client',
  ),
  rule(
    'a client continues after a skipped RESET ALL',
    'this.#notReset.add(client)',
    'void 0',
    'is refused if it continues with a setting that it could not reset',
  ),
  rule(
    "RESET ALL removes the operation's tenant",
    'this.#kept?.add(name)',
    'void 0',
    'a client that sets up its session > removes its settings with reset all, and keeps those of the branch',
  ),
  rule(
    'an inner transaction runs at a higher isolation level than it asks for',
    'else if (requested !== this.#guestLevel) this.#shared.check(otherIsolation(requested, level), statement)',
    '',
    'the isolation level > is refused after a request for a lower level',
  ),
  rule(
    'an inner transaction without a level runs at that of an earlier one',
    'if (modes.level === undefined) this.#request(defaultLevel)',
    '',
    "the isolation level > is refused after a request for the pool's level, which is lower",
  ),
  rule(
    'a single statement ignores the isolation level of its session',
    'transaction === undefined && defaultLevel !== level',
    'false',
    'the isolation level > is refused after a request for a higher level for the session',
  ),
  rule(
    'a function changes the modes of the session unnoticed',
    '(source && this.#read())',
    'undefined',
    'the isolation level > is refused after a request for the same in a function',
  ),
  rule(
    'a read-only session writes',
    "this.#isReadOnly = readOnly === 'on'",
    '',
    'the access mode > forbids writes after ["set session characteristics as transaction read only"]',
  ),
  rule(
    "a client writes beside another client's read-only session",
    'this.#state.checkAccess(turnOf, text)',
    '',
    "the access mode > of one client refuses another client's write, whose failure the code could take for its own",
  ),
  {
    fault: 'a branch that has raised its isolation level reads the floor in its own read view',
    package: 'postgres',
    code: 'this.#connection.noteIsolation(level)',
    replacement: '',
    caughtBy: [test('postgres/floors', 'is prepared when its id is above the floor, and when its group has none')],
  },
  rule(
    'a local setting outlasts its inner transaction',
    'await this.#state.endScope(transaction, true)',
    '',
    'a local setting > can be a role whose name is a parameter',
  ),
  rule(
    'a rollback restores a value that its own transaction has set',
    '(isCommit ? this.#saved : this.#outside)',
    'this.#saved',
    'a local setting > whose name is computed is undone by a rollback, although a later statement has named it',
  ),
  rule(
    'a serializable branch whose first part is read-only writes without checks',
    "this.#outer.isFresh() ? ['select'] : []",
    "false ? ['select'] : []",
    'does not switch off the checks of a serializable branch: ["begin isolation level serializable read only","select from account","commit"]',
  ),
  rule(
    'a local setting of unknown name outlasts its inner transaction unnoticed',
    "if (plain === '' || !list) isComplete = false",
    "if (plain === '' || !list) continue",
    "a local setting > whose name is computed is refused once another statement follows: select enter_any('is_admin')",
  ),
  rule(
    'an advisory lock ends before the outcome',
    'if (this.#mayHoldLocks && !this.#shared.hasEnded) this.#copyLocks()',
    '',
    'an advisory lock of the session > on the key 7 lasts until the outcome',
  ),
  rule(
    'an advisory lock of a function ends before the outcome',
    'facts?.takesSessionLock',
    'false',
    'an advisory lock of the session > on the key 8 lasts until the outcome',
  ),
  rule(
    'a read under an advisory lock uses an older read view',
    '!isChecked && !this.isSnapshot',
    'false',
    'an advisory lock of the session > is refused at REPEATABLE READ: select take(1)',
  ),
  rule(
    'a read under an advisory lock of the transaction uses an older read view',
    'facts?.takesTransactionLock',
    'false',
    'an advisory lock of the session > is refused at REPEATABLE READ: select hold(1)',
  ),
  rule(
    'the level that one operation has chosen applies to the next',
    'operation === runningOperation()',
    'true',
    'the isolation level > that one operation has chosen does not pass to the next operation',
  ),
  rule(
    "a chosen level hides a request for the pool's SERIALIZABLE",
    "this.#sessionLevel === 'serializable'",
    'false',
    "the isolation level > after a choice, if code repeats the pool's level for its session, > rises to SERIALIZABLE before the first query",
  ),
  rule(
    'a function releases its advisory lock before the outcome',
    'if (facts.releasesSessionLock) this.#shared.check(unlockInFunction)',
    'void unlockInFunction',
    'an advisory lock of the session > that one function takes and releases is refused',
  ),
  rule(
    'a statement that its savepoint has rolled back counts as successful',
    '    await released\n',
    '',
    'with statementSavepoints, a statement fails if the release of its savepoint fails, because it is then rolled back',
  ),
  rule(
    'the settings of a destroyed client reach later statements',
    'if (error) this.#shared.discard(client)',
    '',
    'a client that is destroyed > after set search_path to nowhere, public refuses the next statement',
  ),
  {
    ...layerRule(
      'a client inherits the tenant of a destroyed one',
      '!own?.has(statement)',
      'false',
      'a wrapper that changes no result > is refused if the next client would inherit the tenant of a destroyed one',
    ),
    package: 'sql',
  },
  layerRule(
    "a transaction skips the service's own connect",
    'if (session && !hasCustomConnect)',
    'if (session)',
    'may leave a role set',
  ),
  layerRule(
    "a transaction skips the service's own query",
    'hasCustomQuery || hasCustomConnect',
    'hasCustomConnect',
    'runs in a transaction: a wrapped query',
  ),
  layerRule(
    'a wrapper sends past the client of the branch',
    'const query = queue.pop() as',
    'const query = undefined as',
    'as it was before the start',
  ),
  customCallRule(
    "a queue above a pool runs a statement in another request's transaction",
    'waiting.every(({ owner }) => owner === call.owner)',
    'true',
    'keeps each statement in its transaction with p-limit 3',
  ),
  customCallRule(
    'the second statement of a method above a pool is taken for the job of another call',
    'this.#losesContext || call.hasEnded',
    'true',
    'keeps each statement in its transaction with a second statement in a queue that binds its jobs',
  ),
  customCallRule(
    'a transaction commits without a write that a method above the pool has answered',
    'work.refuse(refusal)\n        return () => fail(',
    'return () => fail(',
    'is refused if it answers a write without the transaction',
  ),
]

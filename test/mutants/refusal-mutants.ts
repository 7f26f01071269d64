import { inFile, type Mutant } from './mutant.ts'

/** The refusals of application code that would otherwise commit a wrong result. */
export const refusalMutants: readonly Mutant[] = [
  {
    fault: 'an unknown option is ignored',
    package: 'protocol',
    code: 'return unknownOption(caller, options, known, beside)',
    replacement: 'return undefined',
    caughtBy: [inFile('packages/testing/test/refusals', 'join refuses an unknown option inside a transaction too')],
  },
  {
    fault: 'another isolation level is ignored',
    package: 'protocol',
    code: "const level = isolationLevel ?? ''",
    replacement: "const level = ''",
    caughtBy: [inFile('packages/testing/test/refusals', 'refuse a level that they would ignore')],
  },
  {
    fault: 'an option beside run is ignored',
    package: 'participant',
    code: '(option) => Object.hasOwn(definition, option)',
    replacement: '() => false',
    caughtBy: [inFile('packages/testing/test/refusals', 'an option beside run')],
  },
  {
    fault: 'a lock, a leadership or a setting is allowed in a callback',
    package: 'client',
    code: "if (openTransaction() !== undefined) throw new ClientError('nested-transaction', message)",
    replacement: '',
    caughtBy: [inFile('packages/testing/test/refusals', 'a lock > is refused, with nothing committed')],
  },
  {
    fault: 'a transaction is allowed in a callback',
    package: 'client',
    code: '    checkNestedTransaction()\n',
    replacement: '',
    caughtBy: [inFile('packages/testing/test/refusals', 'a transaction > is refused, with nothing committed')],
  },
  {
    fault: 'lead is allowed in an operation',
    package: 'client',
    code: "forbidNested('A leadership')",
    replacement: '',
    caughtBy: [inFile('packages/testing/test/refusals', 'lead is refused in an operation')],
  },
  {
    fault: 'a fingerprint may hide its data',
    package: 'client',
    code: 'if (unreadable !== undefined)',
    replacement: 'if (false)',
    caughtBy: [inFile('test/smoke/key-data', 'a fingerprint with a promise is refused')],
  },
  {
    fault: 'an ambiguous abbreviation is a zone',
    package: 'participant',
    code: 'faultInAbbreviation(String(zone)) ??',
    replacement: '',
    caughtBy: [inFile('packages/participant/test/schedule-definition', '"zone":"BST"} are refused')],
  },
  {
    fault: 'a reused id confirms other calls',
    package: 'client',
    code: 'checkSameCalls(before)',
    replacement: '',
    caughtBy: [inFile('packages/testing/test/refusals', 'and replays the same calls')],
  },
  {
    fault: 'a concurrent submit with the same id confirms other calls',
    package: 'client',
    code: 'if (committed.replayed) checkSameCalls(committed)',
    replacement: '',
    caughtBy: [inFile('packages/testing/test/refusals', 'only the one that is booked is confirmed')],
  },
  {
    fault: 'a deferred call may use one key twice',
    package: 'context',
    code: 'if (!used.has(hash)) return void',
    replacement: 'return void',
    caughtBy: [inFile('packages/service/test/after-the-commit.http', 'an earlier one of the same attempt had its key')],
  },
  {
    fault: 'the Observable of a deferred call counts as done',
    package: 'participant',
    code: 'if (run.job !== undefined) refuseObservable(what, value, calls)',
    replacement: '',
    caughtBy: [inFile('packages/testing/test/refusals', 'returns an Observable fails, and stays stored')],
  },
]

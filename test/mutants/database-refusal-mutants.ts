import { inFile, type Mutant } from './mutant.ts'

/** The rules by which a database gives the right result or refuses, where it could commit a wrong one. */
export const databaseRefusalMutants: readonly Mutant[] = [
  {
    fault: "database: a transaction reads TypeORM's cache",
    package: 'sql',
    code: "['getFromCache', 'storeInCache'] as const",
    replacement: "['storeInCache'] as const",
    caughtBy: [inFile('test/processes/libraries/typeorm-cache', 'reads the present rows and stores none')],
  },
  {
    fault: "database: a transaction fills TypeORM's cache",
    package: 'sql',
    code: "['getFromCache', 'storeInCache'] as const",
    replacement: "['getFromCache'] as const",
    caughtBy: [inFile('test/processes/libraries/typeorm-cache', 'reads the present rows and stores none')],
  },
  {
    fault: 'database: a refusal cannot be stored in LATIN1',
    package: 'postgres',
    code: "json.replaceAll(notAscii, '?')",
    replacement: 'json',
    caughtBy: [inFile('packages/postgres/test/encodings', 'LATIN1 stores the records of a call with any text')],
  },
  {
    fault: 'database: the tracestate of a request fails a commit in LATIN1',
    package: 'postgres',
    code: 'tracestate.search(notAscii) < 0 ? trace : { traceparent }',
    replacement: 'trace',
    caughtBy: [inFile('packages/postgres/test/encodings', 'LATIN1 stores the records of a call with any text')],
  },
  {
    fault: 'database: a service starts although a changed library can make data wrong',
    package: 'protocol',
    code: 'throw new effect.Refusal(describe(effect.result))',
    replacement: 'return',
    caughtBy: [
      inFile('test/processes/libraries/changed-members', 'each change that can make data wrong refuses the start'),
    ],
  },
]

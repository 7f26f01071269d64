import { conformance, type Mutant, test } from './mutant.ts'

const backlog = test('postgres/outbox-cost', 'statistics that are from an empty table')
const overlapping = test('postgres/outbox-isolation', 'transactions that write and defer calls all commit')

/** The rules that keep PostgreSQL's outbox table from slowing down, blocking or repeating jobs. */
export const outboxTableMutants: readonly Mutant[] = [
  {
    fault: 'shared claims: two claims of one key both get the job',
    package: 'postgres',
    code: 'keys.indexOf(key) === index',
    replacement: 'true',
    caughtBy: [conformance('postgres', 'claimNew hides a call, and claims only one that waits for its first attempt')],
  },
  {
    fault: 'the end of a job: its session is not reset after a statement',
    package: 'postgres',
    code: 'connection.sent === this.#sentBeforeJob',
    replacement: 'true',
    caughtBy: [test('postgres/deferred-calls', 'and resets its session only after a statement')],
  },
  {
    fault: 'the end of a job: it commits without the settings of its transaction',
    package: 'postgres',
    code: '[checkIntact, ...settings]',
    replacement: 'settings',
    caughtBy: [test('postgres/deferred-calls', 'is not committed after its operation has reset all settings')],
  },
  {
    fault: 'the end of a job: its calls are inserted after its transaction has ended',
    package: 'postgres',
    code: 'deferred.length > 0 || this.#serial !== undefined',
    replacement: 'false',
    caughtBy: [test('postgres/deferred-calls', 'and stores none of 1 calls')],
  },
  {
    fault: 'a serializable attempt on PostgreSQL searches for its row by key',
    package: 'postgres',
    code: "connection.isolation !== 'serializable'",
    replacement: 'true',
    caughtBy: [overlapping],
  },
  {
    fault: 'PostgreSQL may read the whole outbox table to find one job',
    package: 'postgres',
    code: "enable_seqscan: 'off',",
    replacement: '',
    caughtBy: [overlapping, backlog],
  },
  {
    fault: 'the relay on PostgreSQL runs at the default isolation level',
    package: 'postgres',
    code: 'this.#connection.keepsReadView && !this.#sql.hasReadView',
    replacement: 'false',
    caughtBy: [test('postgres/outbox-isolation', 'overlapping relays commit, and take no predicate lock')],
  },
  {
    fault: 'an instance on PostgreSQL drops the index that an administrator is building',
    package: 'postgres',
    code: '(await connection.query({ text: selectBuilds })).rowCount !== 0',
    replacement: 'false',
    caughtBy: [test('postgres/outbox-index', 'an index that an administrator is building is not dropped')],
  },
]

import { type Mutant, test } from './mutant.ts'

const backlog = test('postgres/outbox-cost', 'statistics that are from an empty table')
const overlapping = test('postgres/outbox-isolation', 'transactions that write and defer calls all commit')

/** The rules that keep PostgreSQL's outbox table from slowing down, blocking or repeating jobs. */
export const outboxTableMutants: readonly Mutant[] = [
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

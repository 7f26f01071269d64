import type { Catcher, Mutant } from './mutant.ts'

function dropped(server: 'PostgreSQL' | 'MariaDB', name: string): readonly Catcher[] {
  return [{ kind: 'test', file: 'test/processes/mistakes/dropped-tables.slow.test.ts', name: `on ${server} > ${name}` }]
}

const replaced = 'R9: an instance neither aborts nor repeats a commit after another instance has replaced its journal'
const refused = 'R9: a group that remembers the database refuses every start after all tables were dropped'

/** The rules that keep an empty journal from being taken for the one that was dropped. */
export const lostTableMutants: readonly Mutant[] = [
  {
    fault: 'an instance on PostgreSQL writes to a journal that has replaced its own',
    package: 'sql',
    code: 'journals.set(connection, identity)',
    replacement: '',
    caughtBy: dropped('PostgreSQL', replaced),
  },
  {
    fault: 'a MySQL database keeps its identity when its journal is created again',
    package: 'mysql',
    code: 'dropped.some((table) => journalTables.includes(table))',
    replacement: 'false',
    caughtBy: dropped('MariaDB', replaced),
  },
  {
    fault: 'a PostgreSQL database keeps its identity when its journal is created again',
    package: 'postgres',
    code: 'replacement === null',
    replacement: 'true',
    caughtBy: dropped('PostgreSQL', refused),
  },
  {
    fault: 'a dropped schema is taken for a new database',
    package: 'postgres',
    code: '(await wasUsed())',
    replacement: 'false',
    caughtBy: dropped('PostgreSQL', refused),
  },
]

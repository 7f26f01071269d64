import { type Mutant, test } from './mutant.ts'

function mutant(fault: string, code: string, replacement: string, name: string): Mutant {
  return { fault, package: 'cli', code, replacement, caughtBy: [test('cli/restore-target', name)] }
}

const continues = 'continues after a failure, and loads each row once'
const settings = 'apply during the load, unless they would stop it'

/** How `verdict restore` checks its targets and loads the dumps. */
export const dumpMutants: readonly Mutant[] = [
  mutant('a dump is loaded in one transaction of any size', 'needed > locks && index > 0', 'false', continues),
  mutant('a repeated load of a dump starts at its beginning', 'let start = loaded', 'let start = 0', continues),
  mutant('the privileges of a dump precede its rows', 'passOf(one) - passOf(other)', '0', continues),
  mutant('a dump is loaded without its settings', 'scriptOf(settings, name)', "''", settings),
  mutant('a dump is loaded under settings that stop it', 'lateSetting.test(name)', 'false', settings),
  mutant('a refused property of a dump goes unreported', ':LAST_ERROR_SQLSTATE', '', 'is reported in any language'),
  mutant(
    'a dump goes to another collation without a word',
    'normalize(found) === normalize(dumped)',
    'true',
    'is named, and the same one is not',
  ),
  mutant(
    'a dump goes to the database of another dump',
    'other === undefined || !renamed.includes(this)',
    'true',
    'unless that dump keeps its name',
  ),
]

import { attack, type Catcher, histories, inFile, type Mutant, test } from './mutant.ts'

function mutant(home: string, fault: string, code: string, replacement: string, ...caughtBy: Catcher[]): Mutant {
  return { fault, package: home, code, replacement, caughtBy }
}

const silence = attack('reconcile', 'proves no abort if its database is down')
const cancelled = (title: string): Catcher => test('postgres/deferred-calls', title)

/** What protects an operator's procedures: restores, failovers, renames and replaced machines. */
export const recoveryMutants: readonly Mutant[] = [
  mutant(
    'cli',
    'R41: txn abort takes silence for a rollback',
    'if (unknown.length > 0)\n    throw refuse(',
    'if (false)\n    throw refuse(',
    silence,
    histories('groups that lose all disks, and go on from a backup', 300_129),
  ),
  mutant(
    'cli',
    'R41: an unread journal counts as empty',
    "if (gaps.length > 0) return found(undefined, gaps.join(' '))",
    '',
    silence,
  ),
  mutant(
    'cli',
    'R41: a row that may have expired counts as missing',
    'unaccounted === undefined || unaccounted.mayBeForgotten)',
    'unaccounted === undefined)',
    test('cli/evidence', 'no trace means nothing with { mayBeForgotten: true }'),
  ),
  mutant(
    'cli',
    'R41: the commit of another attempt counts',
    ' && isThisAttempt(entry))',
    ')',
    test('cli/evidence', 'the commit of another attempt'),
  ),
  mutant(
    'coordinator',
    'R41: an outcome is passed on that the log can still decide',
    ' && this.#isStranded(finish)',
    '',
    attack('reconcile', 'that its log can still decide'),
  ),
  mutant(
    'cli',
    'R41: txn abort continues if the journals cannot be requested',
    'await journals.ask({ ids: [id] })',
    'await journals.ask({ ids: [id] }).catch(() => undefined)\nif (answers === undefined) return',
    attack('reconcile', 'if the leader does not reply to the request for the journals'),
  ),
  mutant(
    'cli',
    'R41: the plan does not mark an abort without proof',
    "return outcome === 'aborted' && evidence.outcome === undefined",
    'return false',
    attack('reconcile', 'its client may have seen a commit'),
  ),
  mutant(
    'participant',
    'R16: a running group counts as lost, and is not asked about a manual commit',
    'running !== undefined && running !== own',
    'true',
    test('participant/lost-group', 'if its own group has announced itself last'),
  ),
  mutant(
    'participant',
    'R31: a receiver forgets a relayed call',
    'if (received === undefined) return calls',
    'return calls',
    inFile('test/processes/rollouts/restored-sender', 'on PostgreSQL'),
  ),
  mutant(
    'sql',
    'R13: an own commit counts after a cancelled wait',
    'if (!connection.unconfirmed) return result',
    'return result',
    cancelled('claim starts no attempt'),
  ),
  mutant(
    'postgres',
    'R13: an attempt is done after a cancelled wait',
    "connection.unconfirmed ? 'busy' : 'committed'",
    "false ? 'busy' : 'committed'",
    cancelled('whatever its operation has set'),
  ),
  mutant(
    'client',
    'a renamed service hashes its keys under the new name',
    'hashOf([formerName, key])',
    'hashOf([owner, key])',
    inFile('test/processes/rollouts/renaming', 'runs once on PostgreSQL'),
  ),
  mutant(
    'client',
    'a renamed service ignores the keys under its new name',
    "other?.kind === 'stored'",
    'false',
    inFile('test/processes/rollouts/renaming', 'runs once on PostgreSQL'),
  ),
  mutant(
    'client',
    'a renamed service runs beside a request that holds the key under its new name',
    "other?.kind === 'busy'",
    'false',
    inFile('test/processes/rollouts/renaming', 'runs once on PostgreSQL'),
  ),
  mutant(
    'server',
    'a server admits clients before it has the lists of its peers',
    'await shared.fetch()',
    '',
    inFile('test/processes/server/mishaps', 'although its own list is empty'),
  ),
]

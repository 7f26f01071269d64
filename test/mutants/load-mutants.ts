import { type Catcher, inFile, type Mutant, test } from './mutant.ts'

function mutant(home: string, fault: string, code: string, replacement: string, catcher: Catcher): Mutant {
  return { fault: `under load, ${fault}`, package: home, code, replacement, caughtBy: [catcher] }
}

const linear = (database: string): Catcher =>
  inFile('test/repository/sql-scanners', `each scanner for ${database} takes linear time`)

const initial = (title: string): Catcher => test('testing/initial-capacity', title)
const growth = inFile('test/simulation/overload/slot-queue', 'shrinks when half of it is unused')

/** The limits on the memory, the CPU time and the connections of a service. */
export const loadMutants: readonly Mutant[] = [
  mutant(
    'participant',
    'an ended branch keeps its session',
    'this.#retired.set(kept.id, { branch: kept, openedAtMs })',
    'this.#retired.set(kept.id, runner)',
    test('testing/ended-branches', 'was rolled back keeps neither its input nor its session'),
  ),
  mutant(
    'participant',
    'an ended branch keeps the results of its calls',
    'structuredClone({ ...branch, calls: [] })',
    'structuredClone(branch)',
    test('participant/branch-table', 'has no results of calls'),
  ),
  mutant(
    'participant',
    'a repeated request does not start the callbacks of a commit with an unknown result',
    "if (result.kind === 'busy') this.#unknownCommits.set(branch.token, runner)",
    '',
    test('participant/one-phase', 'runs its callbacks as soon as a repeated request finds its row'),
  ),
  mutant(
    'mysql',
    'a long word is scanned from each of its characters',
    String.raw`(?:(\.\s*)?(?<![\w$\u0080-\uffff])`,
    String.raw`(?:(\.\s*)?`,
    linear('MySQL'),
  ),
  mutant(
    'postgres',
    'the arguments of set_config are scanned once for each call around them',
    ', calls[at + 1 + maxNestedCalls]?.index)',
    ')',
    linear('PostgreSQL'),
  ),
  mutant(
    'mysql',
    'statements are compared after every error',
    'if (errorNumber(error) !== errorNumbers.lockTimeout) throw error\n        if (!hasQueueAdvanced(',
    'if (!hasQueueAdvanced(attempt, undefined)) throw error\n        if (!hasQueueAdvanced(',
    test('mysql/lock-retries', 'are not compared with each other unless one has timed out'),
  ),
  mutant(
    'client',
    'stalled transactions take the whole capacity',
    'this.#withheld = this.#initiallyWithheld',
    'this.#withheld = 0',
    initial('stalled transactions take only the initial capacity, and successes raise the limit'),
  ),
  mutant('client', 'a timeout raises the limit', "result === 'success' && lane.size > 0", 'lane.size > 0', growth),
  mutant('client', 'a quiet route raises the limit', "'success' && lane.size > 0", "'success'", growth),
  mutant('client', 'the limit stays at a past peak', 'this.#holders.size < this.#limit / 2', 'false', growth),
  mutant(
    'participant',
    'a silent service holds all initial slots',
    'Math.min(capacity, 3 * initialCapacity)',
    'capacity',
    initial('leaves some of the initial capacity to the same code'),
  ),
  mutant(
    'participant',
    'a transaction that has another branch waits long for a connection',
    'this.otherBranches === 0 && ',
    '',
    initial('is patient, and only in its own service'),
  ),
  mutant(
    'sql',
    'a first branch gives up in a stalled queue',
    'waiter.sinceMs + waiter.patienceMs',
    '0',
    test('sql/connection-queue', 'a patient branch keeps waiting in a stalled queue'),
  ),
  mutant(
    'sql',
    'callers can take every connection from a service',
    'guaranteed: 1, ',
    '',
    test('postgres/shared-database', 'whichever instance took the connections'),
  ),
]

import { attack, histories } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

const lateBranches = histories('jobs whose transactions have a late branch')

/** A job waits for the commit of its transaction, and delays no other job (rule R39). */
export const heldJobMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R39',
    fault: 'held jobs: the leader confirms a commit that a branch has not applied',
    package: 'coordinator',
    code: 'else if (this.#isApplied(record)) reply()',
    replacement: 'else if (record) reply()',
    caughtBy: [attack('held-jobs', 'waits for another service, and then has its first attempt'), lateBranches],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a new job does not wait',
    package: 'participant',
    code: '(leaseMs ? originOf(key) : undefined)',
    replacement: 'undefined',
    caughtBy: [attack('held-jobs', 'waits for another service, and then has its first attempt')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a polled job does not wait',
    package: 'participant',
    code: "if (job.hasWaitEnded || job.hasWaited) return 'nowhere'",
    replacement: "return 'nowhere'",
    caughtBy: [attack('held-jobs', 'waits for another service, and then has its first attempt')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job starts while its own database has the prepared branch',
    package: 'participant',
    code: '?.has(id) !== false',
    replacement: '=== undefined',
    caughtBy: [attack('held-jobs', 'for its own database, while others pass it')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: an unconfirmed start is not counted',
    package: 'participant',
    code: 'if (!isConfirmed() && this.#groups.has(groupOf(id)))',
    replacement: 'if (false)',
    caughtBy: [attack('held-jobs', 'is counted when it starts unconfirmed after 5 s')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a polled job waits in its slot',
    package: 'participant',
    code: "job.isFull ? 'slot' : 'memory'",
    replacement: "'slot'",
    caughtBy: [attack('held-jobs', 'is counted when it starts unconfirmed after 5 s')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job with one attempt keeps its claim while it waits',
    package: 'participant',
    code: 'limits.attempts === 1 && !this.#isInTest',
    replacement: 'false',
    caughtBy: [attack('held-jobs', 'survives a crash during its wait')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: the waits of a backlog add up',
    package: 'participant',
    code: 'this.isSilent = true',
    replacement: '',
    caughtBy: [attack('held-jobs', 'do not add up while the group is silent')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job ignores the option waitForCommits',
    package: 'participant',
    code: 'await waits.beforeOperation(false)?.catch(() => undefined)',
    replacement: '',
    caughtBy: [attack('held-jobs', 'outlasts an unrelated stuck branch')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a stuck branch fails a job that has never run',
    package: 'participant',
    code: '? defaultAttempts : Infinity',
    replacement: '? defaultAttempts : defaultAttempts',
    caughtBy: [attack('held-jobs', 'outlasts an unrelated stuck branch')],
  },
]

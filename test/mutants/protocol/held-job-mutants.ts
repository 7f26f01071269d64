import { attack, histories, inFile } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

const lateBranches = histories('jobs whose transactions have a late branch')

/** A job waits for the commit of its transaction, and delays no other job (rule R39). */
export const heldJobMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R39',
    fault: 'held jobs: the leader confirms a commit that a branch has not applied',
    package: 'coordinator',
    code: 'this.#isApplied(record) || this.#awaitsInVain(record, participant)',
    replacement: 'record',
    caughtBy: [
      attack('held-jobs', 'waits 600000 ms for another service, and then has its first attempt'),
      lateBranches,
    ],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a restored group never confirms',
    package: 'coordinator',
    code: 'record.restored === true || this.waitingFor',
    replacement: 'this.waitingFor',
    caughtBy: [attack('held-jobs', 'that it has learned from the journals')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job waits for a retired service',
    package: 'coordinator',
    code: 'one !== asking && settingAt',
    replacement: 'false && settingAt',
    caughtBy: [inFile('test/processes/outage/stuck-commits', 'until its service is retired')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job starts without a confirmation',
    package: 'participant',
    code: 'if (this.#canConfirm(id)) return false',
    replacement: '',
    caughtBy: [
      attack('held-jobs', 'waits 600000 ms for another service, and then has its first attempt'),
      histories('jobs whose transactions have a late branch', 70),
    ],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job starts while its own database has the prepared branch',
    package: 'participant',
    code: '?.every((row) => row.id !== id) === true',
    replacement: '!== undefined',
    caughtBy: [attack('held-jobs', 'once its own database shows the commit')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job waits for a group that was replaced',
    package: 'participant',
    code: ' && !this.#host.isOfLostGroup(id)',
    replacement: '',
    caughtBy: [attack('held-jobs', 'once its own database shows the commit')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a postponement uses up an attempt',
    package: 'participant',
    code: 'reason: postponed, isPostponed: true',
    replacement: 'reason: postponed',
    caughtBy: [attack('held-jobs', 'waits 600000 ms for another service, and then has its first attempt')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: the waits of a backlog add up',
    package: 'participant',
    code: 'isAnyLate ? brieflyInSlotMs : inSlotMs',
    replacement: 'inSlotMs',
    caughtBy: [attack('held-jobs', 'does not delay the next polled job')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job with one attempt keeps its claim while it waits',
    package: 'participant',
    code: '!isLast && !wasInterrupted',
    replacement: '!wasInterrupted',
    caughtBy: [attack('held-jobs', 'survives a crash during its wait')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: an interrupted job is postponed, and then runs again',
    package: 'participant',
    code: '!isSpent && !(await this.#seesCommits())',
    replacement: '!(await this.#seesCommits())',
    caughtBy: [attack('held-jobs', 'with one attempt run again')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job does not wait for earlier commits',
    package: 'participant',
    code: ' && (await awaitEarlierCommits())',
    replacement: '',
    caughtBy: [attack('held-jobs', 'and is not claimed meanwhile')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job shares a wait for earlier commits that has already begun',
    package: 'participant',
    code: 'this.#nextWait = undefined',
    replacement: '',
    caughtBy: [attack('held-jobs', 'and is not claimed meanwhile')],
  },
  {
    rule: 'R39',
    fault: 'held jobs: a job is claimed beside a stuck commit',
    package: 'participant',
    code: 'this.#isBehind && !this.#isInTest',
    replacement: 'false',
    caughtBy: [attack('held-jobs', 'and is not claimed meanwhile')],
  },
]

import { type Mutant, test } from './mutant.ts'

const planted = (name: string): Mutant['caughtBy'] => [
  { kind: 'test', file: 'test/processes/mistakes/planted-secret.test.ts', name },
]
const survey = (title: string) => [test('coordinator/instance-reports', title)]

/** What logs and spans may show of an error, and when a service that has stopped is reported. */
export const reportMutants: readonly Mutant[] = [
  {
    fault: 'an error is logged with all its fields',
    package: 'participant',
    code: 'err: loggableError(error), count',
    replacement: 'err: error, count',
    caughtBy: planted('an error with a request in its fields does not reveal inputs or results'),
  },
  {
    fault: 'the message of a database is logged with its values',
    package: 'participant',
    code: 'explainInLogs(error, reason.message)',
    replacement: 'void explainInLogs',
    caughtBy: planted('a value of the wrong type > in a library does not reveal the values'),
  },
  {
    fault: 'the mark of a planned stop hides the crash of the next instance',
    package: 'coordinator',
    code: 'this.#markStopped(participant, service, false)',
    replacement: '',
    caughtBy: survey('but not after the next instance has crashed'),
  },
  {
    fault: 'the planned stop of an old instance hides the crash of its successor',
    package: 'coordinator',
    code: 'other.sinceMs < sinceMs',
    replacement: 'other',
    caughtBy: survey('counts a planned stop only for the last instance: beside a later instance that has crashed'),
  },
  {
    fault: 'the planned stop of an instance that leaves a prepared branch is reported',
    package: 'participant',
    code: 'if (this.#readState().prepared > 0) return',
    replacement: '',
    caughtBy: [test('participant/instance-reporter', 'does not report a planned stop')],
  },
  {
    fault: 'the status uses reports from before it started',
    package: 'cli',
    code: '...(leader && (await requestDetails(client, leader, true)))',
    replacement: '...(leader && (await requestDetails(client, leader)))',
    caughtBy: [
      test('cli/status', 'waits for reports from after its start, and so shows a service that has just paused'),
    ],
  },
  {
    fault: 'a backup that fails is not reported',
    package: 'protocol',
    code: 'failure !== undefined || isOverdue === true',
    replacement: 'isOverdue === true',
    caughtBy: [test('cli/protection', 'verdict status shows the age for each server')],
  },
]

import { type Mutant, test } from './mutant.ts'

const planted = (name: string): Mutant['caughtBy'] => [
  { kind: 'test', file: 'test/processes/mistakes/planted-secret.test.ts', name },
]
const hidden = (name: string): Mutant['caughtBy'] => [
  { kind: 'test', file: 'test/processes/mistakes/hidden-details.test.ts', name },
]
const survey = (title: string) => [test('coordinator/instance-reports', title)]

/** What logs and spans may show of an error, and when a service that has stopped is reported. */
export const reportMutants: readonly Mutant[] = [
  {
    fault: 'customers get the details of an error if NODE_ENV is not set',
    package: 'protocol',
    code: "NODE_ENV === 'development' || NODE_ENV === 'test'",
    replacement: "NODE_ENV !== 'production'",
    caughtBy: hidden('depend on NODE_ENV=undefined'),
  },
  {
    fault: 'customers get the details of an abort',
    package: 'client',
    code: 'hideDetails(this, answer.message, ending)',
    replacement: '',
    caughtBy: hidden('the failure of an operation'),
  },
  {
    fault: 'customers get the details of a ClientError',
    package: 'client',
    code: 'hideDetails(this, response?.message, code)',
    replacement: '',
    caughtBy: hidden('ClientError'),
  },
  {
    fault: 'customers get the details of InDoubt',
    package: 'client',
    code: 'hideDetails(this, this.answer.message, ',
    replacement: 'void (',
    caughtBy: hidden('InDoubt'),
  },
  {
    fault: 'customers get the details of a failed request through axios',
    package: 'protocol',
    code: 'hideDetails(new Error(message), notCarriedOut, code)',
    replacement: 'new Error(message)',
    caughtBy: hidden('a request of axios that gets no response'),
  },
  {
    fault: 'customers get the details of a refused request through axios',
    package: 'client',
    code: 'hideDetails(new Error(message))',
    replacement: 'new Error(message)',
    caughtBy: hidden('a request of axios to an undeclared origin'),
  },
  {
    fault: 'customers get the details of a misuse that join rethrows',
    package: 'client',
    code: 'hideOwnDetails(thrown.error)',
    replacement: 'thrown.error',
    caughtBy: hidden('a misuse that join rethrows'),
  },
  {
    fault: 'a new stack loses the details that customers do not get',
    package: 'protocol',
    code: 'changeDetails(error, () => Error.captureStackTrace(error, startStackAtCaller))',
    replacement: 'Error.captureStackTrace(error, startStackAtCaller)',
    caughtBy: hidden('a failure that a called service has caught'),
  },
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

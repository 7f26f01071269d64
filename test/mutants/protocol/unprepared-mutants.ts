import { attack, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

const service = (name: string) => test('testing/without-prepared-transactions', name)
const repeated = test('postgres/starting', 'even after preparedTransactions: false was removed')

/** A participant whose database cannot prepare. */
export const unpreparedMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R31',
    fault: 'a participant that cannot prepare commits a call for another one, which it can never pass on',
    package: 'participant',
    code: 'if (facts.cannotPrepare !== undefined) {',
    replacement: 'if (false) {',
    caughtBy: [
      service('a call that an operation defers to another service'),
      service('a compensation at another service'),
    ],
  },
  {
    rule: 'R29',
    fault: 'a participant that cannot prepare is chosen to keep calls for others',
    package: 'participant',
    code: ' && this.#context.facts.cannotPrepare === undefined',
    replacement: '',
    caughtBy: [service('can defer a call to another service, which stores it')],
  },
  {
    rule: 'R31',
    fault: 'a participant that cannot prepare receives calls in its branch, so they never arrive',
    package: 'participant',
    code: 'if (store.receive === undefined) {',
    replacement: 'if (true) {',
    caughtBy: [
      attack(
        'passed-calls',
        'R31: a service that cannot prepare runs a call once, although the storing participant dies and relays the call again',
      ),
    ],
  },
  {
    rule: 'R31',
    fault: 'PostgreSQL stores a received call again after it was made',
    package: 'postgres',
    code: 'select key from seen where tries = 0',
    replacement: 'select key from seen',
    caughtBy: [repeated],
  },
  {
    rule: 'R31',
    fault: 'PostgreSQL ignores the keys of received calls once it can prepare',
    package: 'postgres',
    code: 'mayPrepare && !hasReceived',
    replacement: 'mayPrepare',
    caughtBy: [repeated],
  },
  {
    rule: 'R31',
    fault: 'PostgreSQL confirms a received call that its standby lacks',
    package: 'postgres',
    code: 'if (connection.unconfirmed) throw new ResourceRefusal(notReplicated)',
    replacement: '',
    caughtBy: [test('postgres/setting-changes', 'even if its sender repeats it')],
  },
]

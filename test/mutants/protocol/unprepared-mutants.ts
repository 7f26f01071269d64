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
  {
    rule: 'R34',
    fault: 'a call is undone without asking its receiver',
    package: 'participant',
    code: 'if (open.operation !== found.operation)',
    replacement: 'if (false)',
    caughtBy: [
      attack(
        'withdrawn-calls',
        'R34: a call that its receiver has committed is not undone, whether the receiver is down or up',
      ),
    ],
  },
  {
    rule: 'R34',
    fault: 'a call is undone although its receiver does not reply',
    package: 'participant',
    code: 'if (isReceiverGone) return',
    replacement: 'return',
    caughtBy: [
      attack(
        'withdrawn-calls',
        'R34: a call that its receiver has committed is not undone, whether the receiver is down or up',
      ),
    ],
  },
  {
    rule: 'R34',
    fault: 'a call is undone on the word of an operator, although its receiver has it',
    package: 'participant',
    code: "if (result.kind === 'received')",
    replacement: 'if (false)',
    caughtBy: [
      attack(
        'withdrawn-calls',
        'R34: a call that its receiver has committed is not undone, whether the receiver is down or up',
      ),
    ],
  },
  {
    rule: 'R34',
    fault: 'a receiver confirms a withdrawal without refusing a late copy',
    package: 'participant',
    code: 'if (store.receive === undefined) return { isWithdrawn: true }',
    replacement: 'return { isWithdrawn: true }',
    caughtBy: [
      attack('withdrawn-calls', 'R34: a call that is still on its way when it is undone does not run'),
      attack('withdrawn-calls', 'R34: a call is not undone if its receiver cannot refuse a late copy'),
    ],
  },
  {
    rule: 'R34',
    fault: 'PostgreSQL skips a withdrawn call, so that its sender deletes the only copy',
    package: 'postgres',
    code: 'const withdrawnTries = 2 ** 31 - 1',
    replacement: 'const withdrawnTries = 2 ** 30',
    caughtBy: [test('postgres/starting', 'and a received call cannot be withdrawn')],
  },
  {
    rule: 'R34',
    fault: 'a receiver confirms the withdrawal of a call that it holds',
    package: 'participant',
    code: 'if ((await store.find(received)) !== undefined)',
    replacement: 'if (false)',
    caughtBy: [test('testing/passed-calls', 'as by a sender that was restored from a backup')],
  },
]

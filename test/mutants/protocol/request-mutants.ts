import { attack, type Catcher, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

const ofRequest = (name: string): Catcher[] => [attack('requests', name)]

const histories: Catcher[] = [
  { kind: 'histories', simulator: 'test/simulation/simulate.ts', from: 1, count: 24, given: [['http', 1]] },
]

const forgotten = (state: string): Catcher[] => ofRequest(`and a ${state} instance has forgotten the branch`)

/** The parts of rule H11, by which an HTTP request runs at most once. */
export const requestMutants: readonly ProtocolMutant[] = [
  {
    fault: 'a request is copied to other instances, as the first call of an operation is',
    package: 'client',
    code: 'n === 1 && operation.name === httpOperation ?',
    replacement: 'n === 0 ?',
    caughtBy: histories,
  },
  {
    fault: 'no responders for a reminder sends the request to another instance',
    package: 'client',
    code: 'return delivery.turnedAway >= delivery.sent',
    replacement: 'return true',
    caughtBy: [...histories, ...ofRequest('aborts soon if its instance dies after 0 ms')],
  },
  {
    fault: 'a route that a stop has cut off runs again at another instance',
    package: 'client',
    code: 'code === reasonCodes.draining && token === undefined',
    replacement: 'code === reasonCodes.draining',
    caughtBy: ofRequest('does not move to another instance if its route is cut off by a stop'),
  },
  {
    fault: 'each reminder carries the request, which an instance could run again',
    package: 'client',
    code: 'delivery.sendsRequest = false',
    replacement: '',
    caughtBy: ofRequest('runs once and is sent once, although its route takes most of the budget'),
  },
  {
    fault: 'an instance that has forgotten the branch says that it has not started the request',
    package: 'participant',
    code: 'return !this.has(request) && nowMs',
    replacement: 'return nowMs',
    caughtBy: forgotten('stopping'),
  },
  {
    fault: 'a late duplicate of a request runs after its branch is forgotten',
    package: 'participant',
    code: 'isHttp && this.#startedRequests.has(message) ?',
    replacement: 'false ?',
    caughtBy: forgotten('serving'),
  },
  {
    fault: 'an instance that has forgotten a request says that it has not started it',
    package: 'participant',
    code: ' && nowMs > this.#unsureUntilMs',
    replacement: '',
    caughtBy: [test('participant/started-requests', 'while an owner may wait for one that it has forgotten')],
  },
  {
    fault: 'an instance stops while requests that rely on its offer are on their way',
    package: 'participant',
    code: 'if (stayMs > 0) await',
    replacement: 'if (false) await',
    caughtBy: ofRequest('if the one that made an offer stops'),
  },
].map((mutant) => ({ ...mutant, rule: 'H11', fault: `request once: ${mutant.fault}` }))

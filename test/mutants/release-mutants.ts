import { attack, type Catcher, inFile, type Mutant, test } from './mutant.ts'

const processes = (file: string, name: string): Catcher => inFile(`test/processes/rollouts/${file}`, name)
const paused = attack('pauses', 'a paused instance takes no call, one-shot, deferred call or schedule until it resumes')
const ownTransactions = test(
  'service/start-service',
  'a paused service begins its own transactions, and runs their deferred calls only after it resumes',
)
const outage = processes(
  'starting',
  'a service that starts in an outage migrates, fails its transactions quickly, and works afterwards',
)

/** The rules for the start of a service, and for which instance takes new work. */
export const releaseMutants: readonly Mutant[] = [
  {
    fault: 'a paused instance keeps taking its share of the calls',
    package: 'participant',
    code: 'return (prefersOthers && peers.hasWorkingPeer) || (current !== undefined && peers.awaitsPeers)',
    replacement: 'return false',
    caughtBy: [paused],
  },
  {
    fault: 'an instance whose database refuses writers keeps readers waiting',
    package: 'participant',
    code: '(current !== undefined && peers.awaitsPeers)',
    replacement: '(prefersOthers && peers.awaitsPeers)',
    caughtBy: [attack('pauses', 'instances on a read-only database serve readers without delay while writers fail')],
  },
  {
    fault: 'an instance that cannot open a branch keeps taking calls',
    package: 'participant',
    code: 'if (isDatabaseLoss(error)) this.#context.triedDatabase(true)',
    replacement: '',
    caughtBy: [attack('pauses', 'an instance gives way after the first branch that it cannot open')],
  },
  {
    fault: 'a paused instance refuses the transactions of its own process',
    package: 'participant',
    code: 'isOwn ? this.#context.storePause() : this.#context.pause()',
    replacement: 'this.#context.pause()',
    caughtBy: [ownTransactions],
  },
  {
    fault: 'a paused instance hides its deferred calls from the other instances',
    package: 'participant',
    code: 'if (isPaused()) return {}',
    replacement: '',
    caughtBy: [ownTransactions],
  },
  {
    fault: 'a paused instance refuses the HTTP requests of its own process',
    package: 'client',
    code: 'if (here !== undefined) localRequests.add(key)',
    replacement: '',
    caughtBy: [
      processes('databases', 'a paused service takes the HTTP requests of transactions that its own process begins'),
    ],
  },
  {
    fault: 'an instance takes calls before its server listens',
    package: 'participant',
    code: 'needsListening: customWorld === undefined',
    replacement: 'needsListening: false',
    caughtBy: [
      processes(
        'express',
        'Express: a slow start, a preview, a shutdown and a lost database leave the calls to a working instance',
      ),
    ],
  },
  {
    fault: 'a service without calls lets a POST commit outside the transaction',
    package: 'client',
    code: '  guardRequests()\n',
    replacement: '',
    caughtBy: [
      test('service/start-service', 'a service without calls refuses a POST that would commit outside the transaction'),
    ],
  },
  {
    fault: 'a service begins transactions before its database takes part',
    package: 'service',
    code: 'pending.otherProblem = () => service.#starter?.problem',
    replacement: '',
    caughtBy: [processes('starting', 'runs no callback until its instance has started')],
  },
  {
    fault: 'the code before a hot reload starts when NATS returns',
    package: 'service',
    code: 'this.#starter?.cancel()',
    replacement: '',
    caughtBy: [outage],
  },
  {
    fault: 'the code before a hot reload keeps its election and its locks',
    package: 'service',
    code: 'this.#options.takeOver ? [...running] : []',
    replacement: '[...running].slice(0, 0)',
    caughtBy: [test('service/take-over', 'takeOver ends the election, locks and watches of a service with a database')],
  },
  {
    fault: 'an instance stops between its last commit and the callbacks',
    package: 'participant',
    code: 'if (this.#isIdle) return',
    replacement: 'return',
    caughtBy: [test('participant/draining', 'waits for the callbacks of its last commit, in one phase')],
  },
  {
    fault: 'an instance stops while it looks up the result of its last commit',
    package: 'participant',
    code: '.then(() => this.#checkCommitted(runner))',
    replacement: '.then(() => void this.#checkCommitted(runner))',
    caughtBy: [
      test('participant/draining', 'waits for the callbacks of its last commit, in one phase whose reply is lost'),
    ],
  },
  {
    fault: 'a service starts with an unfit database while NATS is down',
    package: 'service',
    code: 'checkResource(resource, participantName(name), migrate && wait)',
    replacement: 'Promise.resolve()',
    caughtBy: [processes('starting', 'an unfit database or a failing migration fails the start during an outage')],
  },
]

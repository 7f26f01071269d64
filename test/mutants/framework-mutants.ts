import { type Catcher, inFile, type Mutant, test } from './mutant.ts'

const hooks = (title: string): Catcher => inFile('test/processes/libraries/commit-callbacks', title)
const cutOff = (title: string): Catcher => inFile('test/processes/outage/cut-off', title)

/** A framework that begins the transactions of an application, and starts its service. */
export const frameworkMutants: readonly Mutant[] = [
  {
    fault: 'frameworks: the transaction of an interceptor is not translated',
    package: 'nestjs',
    code: "config.addGlobalInterceptor(new TransactionErrors(config, 'outermost'))",
    replacement: '',
    caughtBy: [
      test('nestjs/interceptor', 'a catch-all filter gets the exception for the transaction of an interceptor'),
    ],
  },
  {
    fault: 'frameworks: the transaction of a guard is not translated',
    package: 'nestjs',
    code: 'config.addGlobalFilter(new LastFilter(host))',
    replacement: '',
    caughtBy: [test('nestjs/interceptor', 'begins in a guard > responds with the status of a refusal')],
  },
  {
    fault: 'frameworks: calls run before the providers are initialized',
    package: 'nestjs',
    code: '!(await this.#mayPass.promise)',
    replacement: 'false',
    caughtBy: [test('nestjs/startup', 'and calls wait until the providers are initialized')],
  },
  {
    fault: 'frameworks: migrate runs after onModuleInit',
    package: 'nestjs',
    code: 'await this.#startup?.migrate()',
    replacement: '',
    caughtBy: [test('nestjs/startup', 'and calls wait until the providers are initialized')],
  },
  {
    fault: 'frameworks: a participant factory gets providers before their hooks',
    package: 'nestjs',
    code: ' || this.#factory.hasProviders',
    replacement: '',
    caughtBy: [test('nestjs/startup', 'which any hook may fill')],
  },
  {
    fault: 'frameworks: an allowed refusal that is not caught gives 500',
    package: 'nestjs',
    code: ' && !(cause instanceof AllowedRefusal)',
    replacement: '',
    caughtBy: [test('nestjs/interceptor', 'an allowed refusal that is not caught')],
  },
  {
    fault: 'frameworks: a blocked event loop makes a start slow',
    package: 'nestjs',
    code: 'this.#isUnblocked ? 0 : stepMs',
    replacement: 'slowStartMs',
    caughtBy: [test('nestjs/startup', 'does not make a start slow')],
  },
  {
    fault: 'frameworks: a blocked event loop makes NATS unreachable',
    package: 'service',
    code: 'withTimeLimit(responsiveClock,',
    replacement: 'withTimeLimit(processClock,',
    caughtBy: [test('service/blocked-start', 'does not report that NATS is unreachable')],
  },
  {
    fault: 'frameworks: no hook of an ORM runs after an abort',
    package: 'sql',
    code: "unit.outcome === 'aborted' && rollBack()",
    replacement: 'false',
    caughtBy: [hooks('after an abort that follows their commit')],
  },
  {
    fault: 'frameworks: the rollback hook of an ORM also runs after a commit',
    package: 'sql',
    code: 'isCommitted || rollBack()',
    replacement: 'rollBack()',
    caughtBy: [hooks('are notified once the whole transaction is committed')],
  },
  {
    fault: 'frameworks: join gives 500 in an outage',
    package: 'client',
    code: 'isOutage(error.reason) &&',
    replacement: 'false &&',
    caughtBy: [cutOff('responds with 503 after a request of fetch')],
  },
  {
    fault: "frameworks: join replaces the application's error in an outage",
    package: 'client',
    code: 'one.code === code || !fetchWrappers.has(one.name)',
    replacement: 'one.code === code',
    caughtBy: [cutOff("rethrows the application's own error after such a request")],
  },
]

import { attack, type Mutant, test } from './mutant.ts'

/** A runtime that may lose the asynchronous context is refused, and services follow the leader. */
export const runtimeMutants: readonly Mutant[] = [
  {
    fault: 'an untested runtime starts because it passes the probes',
    package: 'context',
    code: "faultInOtherRuntime('Bun') ?? ",
    replacement: '',
    caughtBy: [test('context/runtime-check', 'Bun is refused even if it passes every probe')],
  },
  {
    fault: 'no probe of the runtime returns a query builder after await',
    package: 'context',
    code: 'return thenable(observe)\n',
    replacement: '\n',
    caughtBy: [test('context/runtime-check', 'only in a query builder that is returned after await')],
  },
  {
    fault: 'a service stays at a server that a broken link separates from other services',
    package: 'runtime',
    code: 'if (better !== undefined) return [move(choice, better), ...choose(choice)]',
    replacement: '',
    caughtBy: [attack('servers', 'delays no commit if services follow the leader')],
  },
]

import { type Mutant, test } from './mutant.ts'

/** The guards against an operator's mistakes during a restore of the whole system. */
export const restoreGuardMutants: readonly Mutant[] = [
  {
    fault: 'a server founds a group beside a restored store',
    package: 'server',
    code: 'refuseMisplacedRestore(this.#data, this.#name)',
    replacement: '',
    caughtBy: [test('cli/restore-guards', 'but founds no group there')],
  },
  {
    fault: 'a restore runs beside the old group',
    package: 'cli',
    code: 'running.length > 0) {\n    const problem',
    replacement: 'false) {\n    const problem',
    caughtBy: [test('cli/restore-guards', 'refuses while servers of the old group answer, and names them')],
  },
  {
    fault: 'a restore goes into the folder of a store',
    package: 'cli',
    code: 'refuseStoreFolder(resolve(options.folder), name)',
    replacement: '',
    caughtBy: [test('cli/restore-guards', "refuses the folder of a store, but not a volume with its server's name")],
  },
  {
    fault: 'store back undoes a restore for one service',
    package: 'cli',
    code: '!options.acceptPartialTransactions',
    replacement: 'false',
    caughtBy: [test('cli/restore-guards', 'is accepted by store back only with a further flag')],
  },
]

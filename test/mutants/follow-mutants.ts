import type { Catcher, Mutant } from './mutant.ts'

const options = (name: string): Catcher => ({ kind: 'test', file: 'test/processes/libraries/extensions.test.ts', name })

/** The two clients of `follow` have the same options, or the difference is reported. */
export const followMutants: readonly Mutant[] = [
  {
    fault: 'follow drops the transform of postgres.js in a transaction',
    package: 'postgres',
    code: '      ...inherited,\n',
    replacement: '',
    caughtBy: [options('keeps its transform and types in a transaction')],
  },
  {
    fault: 'follow accepts clients of postgres.js with different options',
    package: 'postgres',
    code: 'differingOptions(wanted, options)',
    replacement: '[]',
    caughtBy: [options('with "differ in transform"')],
  },
  {
    fault: 'follow accepts a connection parameter that the branch lacks',
    package: 'postgres',
    code: 'if (parameters.length > 0) refuseDifference',
    replacement: 'if (false) refuseDifference',
    caughtBy: [options('with "sets search_path"')],
  },
  {
    fault: 'follow accepts clients of Prisma with different options',
    package: 'postgres',
    code: '    checkPrismaOptions(db)\n',
    replacement: '',
    caughtBy: [options('with "differ in schema"')],
  },
  {
    fault: 'follow accepts settings of the adapter of Prisma that the branch lacks',
    package: 'postgres',
    code: 'if (lacksSettings) refuseDifference',
    replacement: 'if (false) refuseDifference',
    caughtBy: [options('with "sets options"')],
  },
]

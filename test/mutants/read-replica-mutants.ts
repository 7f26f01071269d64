import type { Catcher, Mutant } from './mutant.ts'

const file = 'test/processes/libraries/replicas/replicas.test.ts'
const replicas = (name: string): Catcher => ({ kind: 'test', file, name })

/** A statement for another address joins the transaction, or causes a warning. */
export const readReplicaMutants: readonly Mutant[] = [
  {
    fault: 'a write to a second database is silent in production',
    package: 'sql',
    code: 'isProduction() && joinedDatabasesOf(work).length === 0',
    replacement: 'isProduction()',
    caughtBy: [replicas('in an operation causes 1 warnings')],
  },
  {
    fault: 'a transaction reads from a replica of Prisma',
    package: 'postgres',
    code: 'if (replica !== rootOf(client)) joinReplica(replica, branch)',
    replacement: 'void replica',
    caughtBy: [replicas('prisma reads from the branch in a transaction, and from a replica elsewhere')],
  },
  {
    fault: 'a transaction reads from a replica of Drizzle',
    package: 'sql',
    code: 'db.$replicas.map(({ $client }) => $client)',
    replacement: '[]',
    caughtBy: [replicas('drizzle reads from the branch in a transaction, and from a replica elsewhere')],
  },
  {
    fault: 'a separate pool for a replica causes no warning',
    package: 'sql',
    code: 'if (!mayRead(query)) return false',
    replacement: 'return false',
    caughtBy: [replicas('of pg causes one warning in production')],
  },
  {
    fault: 'an operation writes to a second database without a warning',
    package: 'sql',
    code: '|| joinedDatabasesOf(work).length > 0) warnOfWrite(work, database, query)',
    replacement: '|| joinedDatabasesOf(work).length > 0) work.transaction && warnOfWrite(work, database, query)',
    caughtBy: [replicas('in an operation causes 1 warnings')],
  },
]

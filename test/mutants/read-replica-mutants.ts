import type { Catcher, Mutant } from './mutant.ts'

const file = 'test/processes/libraries/replicas/replicas.test.ts'
const replicas = (name: string): Catcher => ({ kind: 'test', file, name })

/** A statement for a replica joins the transaction. */
export const readReplicaMutants: readonly Mutant[] = [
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
]

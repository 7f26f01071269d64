import type { Catcher, Mutant } from './mutant.ts'

const file = 'test/processes/libraries/prisma/prisma.test.ts'
const prisma = (name: string): Catcher => ({ kind: 'test', file, name })

/** A Prisma client that all transactions share runs each query in the right one. */
export const prismaMutants: readonly Mutant[] = [
  {
    fault: 'Prisma merges the queries of several transaction callbacks',
    package: 'postgres',
    code: '[operation, transaction, batchScope.getStore()]',
    replacement: '[operation, batchScope.getStore()]',
    caughtBy: [prisma('with findUnique')],
  },
  {
    fault: 'Prisma merges the queries of several operations',
    package: 'postgres',
    code: '[operation, transaction, batchScope.getStore()]',
    replacement: '[transaction, batchScope.getStore()]',
    caughtBy: [prisma('with findUnique in operations')],
  },
  {
    fault: 'Prisma merges a query inside a callback of $transaction with one beside it',
    package: 'postgres',
    code: 'inOwnBatches(() => work(tx))',
    replacement: 'work(tx)',
    caughtBy: [prisma('does not hold up a read inside it')],
  },
  {
    fault: 'a version of Prisma that mixes up the contexts of requests is accepted',
    package: 'postgres',
    code: ' || probes.some((reached) => reached.length !== 1)',
    replacement: '',
    caughtBy: [prisma('collects requests in a second stage is refused')],
  },
  {
    fault: 'a transaction uses a connected Prisma client before its pool is joined',
    package: 'postgres',
    code: "isJoined || currentContext().kind === 'none'",
    replacement: 'true',
    caughtBy: [prisma('even in a transaction of onModuleInit')],
  },
  {
    fault: "a service may pass a pool in Prisma's place",
    package: 'postgres',
    code: 'watchForPrisma(source, isOfService(this))',
    replacement: 'watchForPrisma(source, false)',
    caughtBy: [prisma('is refused at the start if Prisma is connected')],
  },
]

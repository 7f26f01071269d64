import type { Catcher, Mutant } from './mutant.ts'

const file = 'test/processes/libraries/prisma/prisma.test.ts'
const prisma = (name: string): Catcher => ({ kind: 'test', file, name })
const prisma8 = (name: string): Catcher => ({
  kind: 'test',
  file: 'test/processes/libraries/prisma/prisma-8.test.ts',
  name,
})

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
    code: '        watchForPrisma(source)\n',
    replacement: '',
    caughtBy: [prisma('is refused at the start if Prisma is connected')],
  },
  {
    fault: 'Prisma 8 evicts the clients of branches',
    package: 'postgres',
    code: 'session ? this.pool.connect() : acquireClient.call(this)',
    replacement: 'acquireClient.call(this)',
    caughtBy: [prisma8('has found a stale connection in the pool')],
  },
  {
    fault: 'branches lack the session settings of Prisma 8',
    package: 'postgres',
    code: "event === 'connect' ? [apply] : []",
    replacement: '[]',
    caughtBy: [prisma8('session settings')],
  },
  {
    fault: 'a transaction that begins before the start uses Prisma 8 before its pool is joined',
    package: 'postgres',
    code: '? checkSignature() : prepare()',
    replacement: '? checkSignature() : checkSignature()',
    caughtBy: [prisma8('a client that connects in onModuleInit of NestJS joins a transaction there')],
  },
  {
    fault: 'a transaction of Prisma 8 stays open after its timeout',
    package: 'postgres',
    code: 'acquireConnection.call(this).then(rollBackOnDestroy)',
    replacement: 'acquireConnection.call(this)',
    caughtBy: [prisma8("on a pool > a write after Prisma's timeout commits or aborts with the transaction")],
  },
  {
    fault: 'a transaction inside one of Prisma 8 is accepted',
    package: 'postgres',
    code: "noteTransactions(db, 'db.transaction')",
    replacement: '',
    caughtBy: [prisma8('inside db.transaction is refused')],
  },
  {
    fault: 'activityFinalized of Prisma 8 gets committed after an abort',
    package: 'postgres',
    code: 'unit.isLost ? lost() : result',
    replacement: 'result',
    caughtBy: [prisma8('gets the real outcome of a write in a callback')],
  },
]

// TypeORM does not know that a branch is a transaction, so it would reject this query for lack of one:
//   await accounts.findOne({ where: { id }, lock: { mode: 'pessimistic_write' } })

import { surroundingWork } from '@verdict/participant/internal'
import { isBranchClient } from './branch-clients.ts'

interface LockingRunner {
  readonly databaseConnection?: unknown
  isTransactionActive: boolean
}

/** The prototype of TypeORM's `SelectQueryBuilder`. */
export interface SelectBuilder {
  /** Throws before its first `await` if the query takes a pessimistic lock and the runner has no transaction. */
  executeEntitiesAndRawResults?: (this: SelectBuilder, runner: LockingRunner) => Promise<unknown>
  readonly expressionMap: { readonly lockMode?: string }
}

const joinedRunners = new WeakSet<LockingRunner>()
const patched = new WeakSet<SelectBuilder>()

/** Records that a query runner belongs to a joined DataSource. */
export function allowLocksOf(runner: LockingRunner): void {
  joinedRunners.add(runner)
}

/**
 * Lets queries of TypeORM take pessimistic locks in a branch, which is a transaction that TypeORM does not know. The
 * runner claims to have a transaction only during TypeORM's check, because `save` and nested transactions read the same
 * flag to decide whether they begin one.
 */
export function allowLocksInBranches(prototype: SelectBuilder): void {
  const { executeEntitiesAndRawResults: execute } = prototype
  if (execute === undefined || patched.has(prototype)) return
  patched.add(prototype)
  prototype.executeEntitiesAndRawResults = function (runner) {
    if (!this.expressionMap.lockMode || runner.isTransactionActive || !worksInBranch(runner))
      return execute.call(this, runner)
    runner.isTransactionActive = true
    try {
      return execute.call(this, runner)
    } finally {
      runner.isTransactionActive = false
    }
  }
}

function worksInBranch(runner: LockingRunner): boolean {
  if (runner.databaseConnection) return isBranchClient(runner.databaseConnection)
  return joinedRunners.has(runner) && surroundingWork() !== undefined
}

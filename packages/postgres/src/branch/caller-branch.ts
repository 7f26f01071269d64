import { CallerBranch as SqlCallerBranch } from '@verdict/sql'
import type { BranchClient } from './branch-client.ts'
import { takeClient } from './branch-pool.ts'
import { BranchSession } from './session.ts'

/** The branch of the code that asks a database object of the service for a connection. */
export class CallerBranch extends SqlCallerBranch<BranchSession, BranchClient> {
  constructor() {
    super({ isSession: (sql): sql is BranchSession => sql instanceof BranchSession, takeClient })
  }
}

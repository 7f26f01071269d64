import type { Connection } from '../connection/connection.ts'

/**
 * SQL: makes InnoDB a part of the transaction, without locking a row. A rollback to a savepoint normally keeps the
 * locks of reads, but it releases all of them if the savepoint is older than the first use of InnoDB (rule R40).
 */
export function joinEngine({ database }: Connection): string {
  return `do (select 1 from ${database}.verdict_store limit 0)`
}

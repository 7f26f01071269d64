// SET takes no parameters, and before PostgreSQL 18 each of its values gets an entry in pg_stat_statements. Calling
// `set_config` instead would fix the branch's isolation level too early. So the timeouts are rounded to fewer values,
// and always down, because they are upper limits (rule R7).
import { silenceGraceMs } from '@verdict/sql'

/** Takes off less than 2%. Larger steps would let two branches that wait for each other time out together. */
export function roundLockTimeout(timeoutMs: number): number {
  const wholeMs = Math.max(1, Math.ceil(timeoutMs)) // 0 would mean to wait forever
  return wholeMs - (wholeMs % 2 ** Math.max(0, Math.floor(Math.log2(wholeMs)) - 6))
}

/** How long the server keeps a silent branch: its whole budget, and at least half of the grace period. */
export function silenceFor(budgetMs: number): number {
  const mostMs = Math.max(0, Math.ceil(budgetMs)) + silenceGraceMs
  return mostMs - (mostMs % (silenceGraceMs / 2))
}

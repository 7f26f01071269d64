// A rule that only serializable transactions keep. Two consecutive orders share a draw, and each takes its prize if
// neither database shows a winner. They record it in different databases, so no lock or constraint can prevent
// two winners.
import type { Pool } from 'pg'

export function drawOf(order: number): number {
  return Math.floor(order / 2)
}

/** Whether this database has a winner of the order's draw. */
export async function hasWinner(pool: Pool, order: number): Promise<boolean> {
  return (await pool.query('select from prize where draw = $1', [drawOf(order)])).rowCount !== 0
}

export async function recordWinner(pool: Pool, order: number): Promise<void> {
  await pool.query('insert into prize values ($1, $2)', [drawOf(order), order])
}

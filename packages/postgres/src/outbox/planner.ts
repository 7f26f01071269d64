import type { Connection } from '../connection/connection.ts'

/**
 * The planner settings for statements on `verdict.call`. A queue changes its size faster than its statistics and cached
 * plans do, so a plan that was right for an empty table may later read a whole backlog. With these settings, the
 * planner uses the index that has the order that the statement requests. JIT is off because a sort that cannot be
 * avoided now has a very high estimated cost.
 */
export const indexScansOnly: Readonly<Record<string, string>> = {
  enable_indexscan: 'on',
  enable_tidscan: 'on',
  enable_seqscan: 'off',
  enable_bitmapscan: 'off',
  enable_sort: 'off',
  jit: 'off',
}

const names = Object.keys(indexScansOnly)

const change = `select ${Object.entries(indexScansOnly)
  .map(
    ([name, value]) =>
      `set_config('verdict.${name}', current_setting('${name}'), true), set_config('${name}', '${value}', true)`,
  )
  .join(', ')}`

const restore = `select ${names.map((name) => `set_config('${name}', current_setting('verdict.${name}'), true)`).join(', ')}`

/**
 * Sends one statement of a branch with `indexScansOnly`, and restores the branch's own settings in the same round trip.
 * @param send must send its statement before it awaits anything
 */
export async function withIndexScans<T>(connection: Connection, send: () => Promise<T>): Promise<T> {
  const [, result] = await Promise.all([
    connection.query({ name: 'verdict_planner', text: change }),
    send(),
    connection.query({ name: 'verdict_planner_back', text: restore }),
  ])
  return result
}

/**
 * SQL: a condition that the planner cannot match with an index, so that it finds the row by the statement's other
 * conditions.
 */
export function unindexed(condition: string): string {
  return `case when ${condition} then true end`
}

/**
 * SQL: a value that the planner cannot see. If it saw that a list is short, its cached plan would seem too expensive,
 * and it would plan every execution again. That takes longer than the statement itself.
 */
export function hidden(value: string): string {
  return `(select ${value})`
}

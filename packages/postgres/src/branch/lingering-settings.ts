import { surroundingWork } from '@verdict/participant/internal'
import { attempt, warnOfDifference } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import type { FunctionFacts } from './functions.ts'
import { type SettingChanges, settingChangesIn } from './setting-changes.ts'

// On a pool, a local setting outside of a transaction ends with its statement. In a branch it lasts until the outcome.
// Correct code may choose the tenant of a whole operation in this way, so Verdict only warns.

const selectChanged = `
  select key from jsonb_each_text($1) where coalesce(current_setting(key, true), '') <> coalesce(value, '')`

/** Warns about the local settings that a statement outside of inner transactions has left behind. */
export function warnOfLingering(subject: string, { local, isComplete, isLocal }: SettingChanges): void {
  for (const name of [...local, ...(isLocal && !isComplete ? ['a setting with a computed name'] : [])]) {
    const problem = `${subject} set ${name} locally. On a pool that setting ends with the statement, but in a Verdict transaction all later statements see it, which can defeat row-level security. At worst, a query reads or changes the rows of another tenant.`
    const remedy = 'Send that statement in its own inner transaction, together with the queries that need the setting.'
    warnOfDifference({ problem, remedy }, surroundingWork()?.what)
  }
}

/**
 * Warns about the local settings that the functions of the last statement have left behind. The values are read from
 * the server, because a function may restore a setting itself. Never rejects.
 */
export async function checkFunctionSettings(
  connection: Connection,
  { settings, setters }: FunctionFacts,
): Promise<void> {
  const found = Object.entries(setters ?? {}).map(([name, source]) => [name, settingChangesIn(source)] as const)
  if (found.every(([, { local, isComplete }]) => local.length === 0 && isComplete)) return
  const statement = { name: 'verdict_changed', text: selectChanged, values: [JSON.stringify(settings ?? {})] }
  const changed = await attempt(connection.query<{ key: string }>(statement))
  if (changed instanceof Error) return
  for (const [name, changes] of found) {
    const local = changes.local.filter((setting) => changed.rows.some(({ key }) => key === setting))
    warnOfLingering(`The SQL function ${name}`, { ...changes, local })
  }
}

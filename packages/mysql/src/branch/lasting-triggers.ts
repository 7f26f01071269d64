// A lock timeout undoes its statement, but not all that the statement's triggers have done.
import type { InternalValue } from '../connection/connection.ts'
import { firstWord } from './statement.ts'

/** Sends a query of Verdict on the session of the branch. */
type Query = <Row extends object>(text: string, values: readonly InternalValue[]) => Promise<readonly Row[]>

/** A statement names the tables that it changes before its values, and a trigger is rarely longer. */
const maxNames = 1_000

const selectTriggers =
  'select action_statement as body from information_schema.triggers where event_object_table in (?)'

const selectWithoutUndo = `select 1 from information_schema.tables
  where table_name in (?) and table_type = 'BASE TABLE' and engine <> 'InnoDB'
    and table_schema not in ('mysql', 'performance_schema', 'sys')`

/** The assignment of a variable, or the call of a procedure, whose text is unknown. */
const changesSession = /\b(?:set|into)\s*@|,\s*@[\w$.]+\s*=|:=|\bcall\b/i

/**
 * Whether a trigger of a statement may change a variable, or write to a table without transactions. It is also true if
 * the server cannot be asked.
 */
export async function hasLastingTrigger(text: string, query: Query): Promise<boolean> {
  if (firstWord(text) === 'select') return false
  try {
    const triggers = await query<{ body: string | Buffer }>(selectTriggers, [namesIn(text)])
    if (triggers.length === 0) return false
    const bodies = triggers.map(({ body }) => String(body)).join('\n')
    return changesSession.test(bodies) || (await query(selectWithoutUndo, [namesIn(bodies)])).length > 0
  } catch {
    return true
  }
}

function namesIn(text: string): readonly string[] {
  return [...new Set(text.match(/[\p{L}\p{N}_$]+/gu))].slice(0, maxNames)
}

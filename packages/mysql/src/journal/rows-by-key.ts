import type { ParticipantName } from '@verdict/protocol'
import type { InternalValue } from '../connection/connection.ts'

/** A part of a statement, with its values. */
export interface SqlPart {
  readonly text: string
  readonly values: readonly InternalValue[]
}

const keyColumns = { verdict_branch: 'id', verdict_call: 'call_key' } as const

/**
 * SQL for the rows of a participant with these keys, as a table of DELETE, UPDATE or SELECT. The server looks up each
 * by its whole key. With `in (…)` it may search the whole table instead: it would wait for rows that others have
 * locked, and lock all of them itself, and the gaps between them.
 * @param keys at least one
 */
export function rowsByKey(
  table: keyof typeof keyColumns,
  participant: ParticipantName,
  keys: readonly string[],
): SqlPart {
  const wanted = keys.map(() => 'select _ascii ? collate ascii_bin as wanted').join(' union all ')
  return {
    text: `(${wanted}) given straight_join ${table} force index (primary) on ${keyColumns[table]} = wanted and participant = ?`,
    values: [...keys, participant],
  }
}

import type { Step } from '@verdict/context'
import type { Answer, ClientCall } from '../branch/client-call.ts'
import { firstWord, isPlainRead, isSetting, labelOf, transactionCommand, withoutComments } from '../branch/statement.ts'

const rowLocks = /\bfor\s+(?:update|share)\b|\block\s+in\s+share\s+mode\b/gi

/** With these, a query may have another result although the data is the same, or may change its session. */
const unstable =
  /@|\b(?:(?:now|sysdate|curdate|curtime|unix_timestamp|rand|uuid|last_insert_id|found_rows|row_count)\s*\(|current_(?:time|date)|localtime|utc_(?:time|date)|sql_calc_found_rows|skip\s+locked|nowait)/i

const ignoredWords: ReadonlySet<string> = new Set(['show', 'explain', 'describe', 'desc'])

/**
 * Describes a statement for the comparison of attempts. Returns undefined if it uses no data.
 * @param bare the statement as `filledText` returns it
 * @param hasSettings whether the session has settings, such as a tenant, that a later attempt may lack
 */
export function statementStep(call: ClientCall, bare: string, hasSettings: boolean): Step<Answer> | undefined {
  const first = firstWord(bare)
  if (transactionCommand(bare) !== undefined || isSetting(bare) || ignoredWords.has(first)) return undefined
  const { sql: text, values } = call.options
  const label = labelOf(text)
  const readsRows = /\b(?:from|table)\b/i.test(bare)
  if (!isPlainRead(withoutComments(bare).replaceAll(rowLocks, ' ')))
    return { kind: first === 'select' && !readsRows ? 'other' : 'write', label, text, contentOf: countOf }
  if (!readsRows) return undefined
  const read = { kind: 'read', label, text, values: call.values ?? values, contentOf: rowsOf } as const
  return hasSettings || unstable.test(bare) ? read : { ...read, repeat: (sender) => sender.statement?.(call) }
}

/** An inserted row has a new id in each attempt, on which no path depends. */
function countOf([result]: Answer): readonly unknown[] {
  return Array.isArray(result) ? [result.length, ...result] : [Object(result).affectedRows]
}

function rowsOf([result]: Answer): readonly unknown[] {
  return result as readonly unknown[]
}

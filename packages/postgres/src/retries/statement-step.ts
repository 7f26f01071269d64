import type { Step } from '@verdict/context'
import { cachedByText } from '../branch/cached-by-text.ts'
import { firstWord, functionsIn, labelOf, readsNothing, readsTypes, transactionCommand } from '../branch/statement.ts'
import type { QueryResult, Statement } from '../connection/connection.ts'
import type { ExtendedQuery } from '../connection/extended-query.ts'

/** A `query` only reads. An `unstable` one does too, but its result may differ although the data is the same. */
type Use = 'query' | 'unstable' | 'insert' | 'write' | 'other'

const ignoredParts = /'[^']*'|\/\*.*?\*\/|--[^\n]*|\bfor\s+(?:no\s+key\s+)?update\b/gis
const writingClause = /\b(?:insert|update|delete|merge|into)\b/i
const unstableClause = /\b(?:now\s*\(|current_(?:time|date)|localtime|skip\s+locked|nowait|tablesample)/i

/** Only a query begins with a parenthesis, and so without a word. */
const queryWords: ReadonlySet<string | undefined> = new Set(['select', 'with', 'values', 'table', undefined])

const ignoredWords: ReadonlySet<string | undefined> = new Set(['close', 'discard', 'explain', 'fetch', 'move'])

/** Further words before a parenthesis that ORMs use in plain queries. */
const pureWords: ReadonlySet<string> = new Set(
  `abs array_agg between by case ceil concat decimal distinct else floor having join json_build_array jsonb_build_array
  lateral like limit numeric offset rank row_number row_to_json then to_json to_jsonb trim unnest varchar`.split(/\s+/),
)

const useOf = cachedByText((text): Use | undefined => {
  if (readsNothing(text) || readsTypes(text) || transactionCommand(text) !== undefined) return undefined
  const first = firstWord(text)
  if (ignoredWords.has(first)) return 'other'
  const bare = text.replaceAll(ignoredParts, ' ')
  if (first === 'insert' && !/\bdo\s+update\b/i.test(bare)) return 'insert'
  if (!queryWords.has(first) || writingClause.test(bare)) return 'write'
  const readsRows = /\b(?:from|table)\b/i.test(bare)
  // A function may write, so a query that calls one is never repeated.
  if (functionsIn(bare).some((name) => !pureWords.has(name))) return readsRows ? 'write' : 'other'
  if (!readsRows) return undefined
  return unstableClause.test(bare) ? 'unstable' : 'query'
})

/**
 * Describes a statement for the comparison of attempts. Returns undefined if it uses no data.
 * @param hasSettings whether the session has settings, such as a tenant, that a later attempt may lack
 */
export function statementStep(
  statement: Statement | ExtendedQuery,
  hasSettings: boolean,
): Step<QueryResult<object>> | undefined {
  const { text, values } = statement
  const use = useOf(text)
  if (use === undefined) return undefined
  const label = labelOf(text)
  if (use !== 'query' && use !== 'unstable')
    return {
      kind: use === 'other' ? use : 'write',
      label,
      text,
      contentOf: use === 'insert' ? countOf : countAndRowsOf,
    }
  const read = { kind: 'read', label, text, values, contentOf: rowsOf } as const
  return use === 'query' && !hasSettings ? { ...read, repeat: (sender) => sender.statement?.(statement) } : read
}

/** An inserted row has a new id in each attempt, on which a path seldom depends. */
function countOf({ rowCount }: QueryResult<object>): readonly unknown[] {
  return [rowCount]
}

function countAndRowsOf({ rows, rowCount }: QueryResult<object>): readonly unknown[] {
  return [rowCount, ...rows]
}

function rowsOf({ rows }: QueryResult<object>): readonly unknown[] {
  return rows
}

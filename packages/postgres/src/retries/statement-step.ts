import type { Step } from '@verdict/context'
import { replaceTokens } from '@verdict/sql'
import { cachedByText } from '../branch/cached-by-text.ts'
import { dialect } from '../branch/setting-changes.ts'
import { firstWord, labelOf, readsNothing, transactionCommand } from '../branch/statement.ts'
import type { QueryResult } from '../connection/connection.ts'

const lockingClause = /\bfor\s+(?:no\s+key\s+)?update\b/gi
const writingClause = /\b(?:insert|update|delete|merge|into)\b/i
const readsCatalogue = /\bfrom\s+"?(?:pg_|information_schema\b)/i

/** Only a query begins with a parenthesis, and so without a word. */
const queryWords: ReadonlySet<string | undefined> = new Set(['select', 'with', 'values', 'table', undefined])

const ignoredWords: ReadonlySet<string | undefined> = new Set(['close', 'discard', 'explain', 'fetch', 'move'])

/** The type ids of timestamp, timestamptz and uuid. */
const freshTypes: ReadonlySet<number> = new Set([1114, 1184, 2950])

/** Matches `id`, `order_id` and `orderId`. */
const idColumn = /(?:^|_)id$|Id$/

/** Removes literals, comments and FOR UPDATE. */
function withoutIgnored(text: string): string {
  return replaceTokens(text, dialect, (found) => (found.startsWith('"') ? found : ' ')).replaceAll(lockingClause, ' ')
}

const kindOf = cachedByText((text): Step<unknown>['kind'] => {
  const first = firstWord(text)
  if (readsNothing(text) || transactionCommand(text) !== undefined || ignoredWords.has(first)) return 'other'
  const bare = withoutIgnored(text)
  if (!queryWords.has(first) || writingClause.test(bare)) return 'write'
  return /\b(?:from|table)\b/i.test(bare) && !readsCatalogue.test(bare) ? 'read' : 'other'
})

const onlyAddsRows = cachedByText(
  (text) => firstWord(text) === 'insert' && !/\b(?:select|do\s+update)\b/i.test(withoutIgnored(text)),
)

/** Describes a statement for the comparison of attempts. */
export function statementStep(text: string, values: unknown): Step<QueryResult<object>> {
  return { kind: kindOf(text), label: labelOf(text), text, values, contentOf: onlyAddsRows(text) ? newRowsOf : rowsOf }
}

function rowsOf({ rows, rowCount }: QueryResult<object>): unknown {
  return [rowCount, rows]
}

/** An inserted row has a new id and new times in each attempt, so only its other columns count. */
function newRowsOf(result: QueryResult<object>): unknown {
  const { fields, columns = fields ?? [] } = Object(result)
  const isKept = (_: unknown, at: number): boolean =>
    !idColumn.test(columns[at]?.name) && !freshTypes.has(columns[at]?.dataTypeID)
  return [result.rowCount, result.rows.map((row) => Object.values(row).filter(isKept))]
}

import type { Step } from '@verdict/context'
import type { Answer, ClientCall } from '../branch/client-call.ts'
import {
  firstWord,
  isSetting,
  labelOf,
  transactionCommand,
  withoutComments,
  withoutLiterals,
} from '../branch/statement.ts'

const ignoredWords: ReadonlySet<string> = new Set(['show', 'explain', 'describe', 'desc'])

const query = /^[\s(]*(?:select|with|table)\b/i
const writingClause = /\b(?<!\bfor\s+)(?:update|delete)\b/i
const readsCatalogue = /\bfrom\s+`?(?:information|performance)_schema\b/i

/** Describes a statement for the comparison of attempts. Filling in its values could run code of the application. */
export function statementStep({ options, values = options.values }: ClientCall): Step<Answer> {
  const { sql: text } = options
  return { kind: kindOf(withoutLiterals(text)), label: labelOf(text), text, values, contentOf }
}

function kindOf(text: string): Step<unknown>['kind'] {
  if (transactionCommand(text) !== undefined || isSetting(text) || ignoredWords.has(firstWord(text))) return 'other'
  const bare = withoutComments(text)
  if (!query.test(bare) || writingClause.test(bare)) return 'write'
  return /\b(?:from|table)\b/i.test(bare) && !readsCatalogue.test(bare) ? 'read' : 'other'
}

/** An inserted row has a new id in each attempt, so `insertId` does not count. */
function contentOf([result]: Answer): unknown {
  const { affectedRows, changedRows } = Object(result)
  return Array.isArray(result) ? result : [affectedRows, changedRows]
}

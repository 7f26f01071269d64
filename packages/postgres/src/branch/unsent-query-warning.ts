import { dirname } from 'node:path'
import { runningOperation } from '@verdict/participant/internal'
import { warnOnce } from '@verdict/protocol/internal'

/** An operation that took `db`, and the line of the service's code that did. */
export interface Borrower {
  readonly operation: string
  readonly line: string | undefined
}

/** The operation that is running. Undefined outside of any, and with `NODE_ENV=production`, where there is no warning. */
export function currentBorrower(): Borrower | undefined {
  const run = process.env['NODE_ENV'] === 'production' ? undefined : runningOperation()
  return run && { operation: `${run.participant}.${run.operation}`, line: callingLine() }
}

/**
 * Warns once for each line that took `db` in an operation that then sent no statement. Most libraries send a query only when it is awaited, so the
 * transaction would be committed without a query whose `await` was forgotten. It is only a warning, since there may have been nothing to do.
 */
export function warnOfUnsentQuery({ operation, line }: Borrower): void {
  const place = line === undefined ? '' : ` It was accessed ${line}.`
  warnOnce(
    `${operation} accessed db but sent no statement. Check for a missing await. Most libraries send a query only when it is awaited.${place}`,
    { code: 'VERDICT_NOTHING_SENT' },
  )
}

/** The first line of a stack that is not in the folder of this package, as `at place (shop.ts:7:9)`. */
function callingLine(): string | undefined {
  const [own = '', ...callers] = (new Error('for its stack').stack ?? '').split('\n').slice(1)
  const folder = dirname(own.replace(/^.*?\(|^\s*at /, ''))
  return callers.find((line) => !line.includes(folder))?.trim()
}

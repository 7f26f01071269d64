/** A mistake on the command line, which is printed without a stack trace. */
export class UsageError extends Error {}

/** Also recognizes the errors of Node's `parseArgs`. */
export function isUsageError(error: unknown): error is Error {
  if (error instanceof UsageError) return true
  return error instanceof Error && 'code' in error && String(error.code).startsWith('ERR_PARSE_ARGS_')
}

/** @throws UsageError unless the text is an integer of at least `min` */
export function parseCount(option: string, text: string, min = 1): number {
  const count = Number(text)
  if (Number.isInteger(count) && count >= min) return count
  throw new UsageError(`${option} has "${text}": expected an integer of at least ${min}.`)
}

/** Parses a list such as `1,8,32`. */
export function parseCounts(option: string, list: string): readonly number[] {
  return list.split(',').map((text) => parseCount(option, text))
}

/** @throws UsageError unless the text is a number above 0 */
export function parsePositive(option: string, text: string): number {
  const value = Number(text)
  if (Number.isFinite(value) && value > 0) return value
  throw new UsageError(`${option} has "${text}": expected a number above 0, such as 0.5.`)
}

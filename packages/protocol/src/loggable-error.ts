import { sharedValue } from './copies.ts'
import { withDetails } from './error-details.ts'
import { describeError, errorsWithin } from './model/describe-error.ts'

/** The depth of causes that is logged. The limit also ends a circular chain. */
const maxDepth = 4
/** How many errors of one AggregateError are logged. */
const maxParts = 4

/**
 * The fields that are logged, if they are strings or numbers. Any other field may hold a request, a response, a
 * statement or a row.
 */
const loggedFields = ['code', 'errno', 'syscall', 'sqlState', 'status', 'statusCode'] as const

const explanations = sharedValue('explanations of errors', () => new WeakMap<object, string>())

/**
 * Sets the text that logs and spans show in place of the message and the causes of an error. Databases and their
 * libraries quote values in messages.
 */
export function explainInLogs(error: unknown, explanation: string): void {
  if (typeof error === 'object' && error !== null) explanations.set(error, explanation)
}

/**
 * Returns a copy of a thrown value for logs and spans. It has only the name, the message, the stack, a few codes, and
 * such copies of the causes.
 */
export function loggableError(thrown: unknown): Error {
  return copyOf(thrown, 0)
}

function copyOf(thrown: unknown, depth: number): Error {
  const fields: Readonly<Record<string, unknown>> = Object(thrown)
  const { name, message: shown, stack, cause, errors } = fields
  const message = typeof shown === 'string' ? withDetails(fields, shown) : undefined
  const explanation = explanations.get(fields)
  const LoggedError = errorClass(typeof stack === 'string' ? Object(fields.constructor).name : 'Error')
  const copy = new LoggedError(explanation ?? message ?? describeError(thrown))
  const hide = (key: string, value: unknown): unknown =>
    Object.defineProperty(copy, key, { value, writable: true, configurable: true })
  if (typeof name === 'string' && typeof stack === 'string') hide('name', name)
  copy.stack = `${copy.name}: ${copy.message}${framesOf(stack, message)}`
  // The causes of an explained error are left out, so their codes move up.
  for (const source of explanation === undefined ? [thrown] : errorsWithin(thrown).toReversed())
    for (const key of loggedFields) {
      const value: unknown = Object(source)[key]
      if (typeof value === 'string' || typeof value === 'number') Object.assign(copy, { [key]: value })
    }
  if (explanation !== undefined || depth === maxDepth) return copy
  const inner = (error: unknown): Error => copyOf(error, depth + 1)
  if (cause !== undefined) hide('cause', inner(cause))
  if (name === 'AggregateError' && Array.isArray(errors)) hide('errors', errors.slice(0, maxParts).map(inner))
  return copy
}

/**
 * Loggers show the name of an error's class. The class itself cannot be used, because its getters and its `toJSON`
 * expect the fields that are left out.
 */
function errorClass(name: unknown): new (message: string) => Error {
  return Object.defineProperty(class extends Error {}, 'name', { value: typeof name === 'string' ? name : 'Error' })
}

/**
 * Returns the lines of a stack that name code. The others repeat the message, in the form that it had when the error
 * was created.
 */
function framesOf(stack: unknown, message: unknown): string {
  if (typeof stack !== 'string') return ''
  const rest = typeof message === 'string' ? stack.replace(message, '') : stack
  return rest.match(/\n {4}at .*/g)?.join('') ?? ''
}

import { withDetails } from '../error-details.ts'

/** Errors in one text. The first ones matter most to a reader. */
const maxErrors = 4

/** The message of what was thrown, with any hidden details. Usually that is an error. */
export function messageOf(thrown: unknown): string {
  return thrown instanceof Error ? withDetails(thrown, thrown.message) : String(thrown)
}

/** Appends a further message to a text, which may come from a user and lack its full stop. */
export function appendMessage(text: string, addition: string): string {
  return `${text}${/[.?!]$/.test(text) ? '' : '.'} ${addition}`
}

/**
 * Adds the section of the manual that explains a code, in place of the link of a quoted message. If several classes
 * have the code, pass the section's anchor. It adds no full stop, because a message may end with SQL or a command that
 * the reader copies.
 */
export function withLinkToCode(message: string, code: string): string {
  const text = message.replaceAll(/ \(See docs\/reference\/errors\.md#[\w-]+\)/g, '')
  return `${text} (See docs/reference/errors.md#${code.toLowerCase()})`
}

/**
 * An error with everything inside it, from the outside in: its `cause`, and the `errors` of an AggregateError. Each
 * appears once.
 */
export function errorsWithin(error: unknown): readonly unknown[] {
  const found = new Set<unknown>([error])
  // Iterating over a Set includes what is added meanwhile.
  for (const inner of found) {
    // Checked by fields: an error of another realm, as of a test runner, is no instance of this `Error`.
    if (typeof inner !== 'object' || inner === null) continue
    const { name, errors, cause } = inner as {
      readonly name?: unknown
      readonly errors?: unknown
      readonly cause?: unknown
    }
    if (name === 'AggregateError' && Array.isArray(errors)) for (const part of errors) found.add(part)
    if (cause !== undefined) found.add(cause)
  }
  return [...found]
}

/**
 * An error and its causes as one text. The outermost message is often the least useful (`fetch failed`, or nothing at
 * all).
 */
export function describeError(error: unknown): string {
  const texts: string[] = []
  for (const inner of errorsWithin(error)) {
    const text = textOf(inner)
    const message = (inner instanceof Error && messageOf(inner)) || text
    if (!texts.some((earlier) => earlier.includes(message))) texts.push(text)
  }
  return texts.slice(0, maxErrors).join(', because of ')
}

/**
 * A thrown value as text, even if it is no Error. For an object it lists the names of the fields only, since the values
 * may be secrets.
 */
function textOf(thrown: unknown): string {
  if (thrown === undefined || thrown === null) return `it threw ${thrown}, expected an Error`
  if (typeof thrown !== 'object') return convert(thrown)
  const text = 'toString' in thrown ? convert(thrown) : ''
  if (text !== '' && !text.startsWith('[object ')) return withDetails(thrown, text)
  if ('message' in thrown && typeof thrown.message === 'string') return thrown.message
  return `it threw an object with the fields ${Object.keys(thrown).join(', ')}, expected an Error with a message`
}

const convert: (value: unknown) => string = String

// Web frameworks such as Fastify and Apollo Server send an error's `message` to customers, and loggers print its
// `stack`. The details of a failed transaction can include another service's SQL or secrets, so they are kept only in
// the stack.
import { sharedValue } from './copies.ts'

const hiddenTexts = sharedValue(
  'hidden messages of errors',
  () => new WeakMap<object, { readonly safe: string; readonly full: string }>(),
)

/** The text for an end user if nothing more can be said about a failure. */
export const notCarriedOut = 'The request could not be carried out.'

/**
 * Replaces the message of an error with a text for end users, unless `NODE_ENV` is `development` or `test`. The stack
 * keeps the full message, and `messageOf` returns it.
 * @param ending follows the text, and lets a developer find the failure
 */
export function hideDetails<E extends Error>(error: E, text: string = notCarriedOut, ending?: string): E {
  const { NODE_ENV } = process.env
  if (NODE_ENV === 'development' || NODE_ENV === 'test') return error
  return hide(showDetails(error), `${text} (See error.stack)${ending === undefined ? '' : ` [${ending}]`}`)
}

function hide<E extends Error>(error: E, safe: string): E {
  const { stack, message: full } = error // V8 may format the stack only when it is first read
  hiddenTexts.set(error, { safe, full })
  return Object.assign(error, { stack, message: safe })
}

/** Undoes `hideDetails`. */
export function showDetails<E extends Error>(error: E): E {
  if (!hiddenTexts.has(error)) return error
  error.message = withDetails(error, error.message)
  hiddenTexts.delete(error)
  return error
}

/** Runs code that changes the message or the stack of an error. Hidden details are visible only during the change. */
export function changeDetails(error: Error, change: () => void): void {
  const texts = hiddenTexts.get(error)
  showDetails(error)
  change()
  if (texts !== undefined) hide(error, texts.safe)
}

/** Puts the hidden details of an error back into a text that quotes its message. */
export function withDetails(error: object, text: string): string {
  const texts = hiddenTexts.get(error)
  return texts === undefined ? text : text.replace(texts.safe, () => texts.full)
}

/**
 * Returns the error of a call that has failed without a response. HTTP clients copy its message into their own error,
 * which `join` rethrows.
 */
export function failedCallError({ code, message }: { readonly code: string; readonly message: string }): Error {
  return Object.assign(hideDetails(new Error(message), notCarriedOut, code), { code })
}

import type { PublishOptions } from './bus.ts'

/** @throws TypeError when a publish is impossible on any bus, which is an error of the caller. */
export function assertPublish(subject: string, options: PublishOptions): void {
  assertSubject(subject)
  if (options.replyTo !== undefined) assertSubject(options.replyTo)
  else if (options.onNoResponders !== undefined) {
    throw new TypeError(
      `A message for ${subject} has onNoResponders but no replyTo: the server says "no responders" on the reply subject only.`,
    )
  }
}

/** Tokens with dots between. A message's subject has no white space, `*` or `>`. */
const subjectPattern = /^[^\s.*>]+(?:\.[^\s.*>]+)*$/

const filterPattern = /^(?:\*|>|[^\s.*>]+)(?:\.(?:\*|[^\s.*>]+))*(?:\.>)?$/

/** Longest subject, in characters: NATS servers close connections that send a protocol line above 4 KiB. */
const maxSubjectLength = 1024

/** Whether `text` is a subject for a message. */
export function isSubject(text: string): boolean {
  return text.length <= maxSubjectLength && subjectPattern.test(text)
}

/** Whether `text` is a subject for a subscription, with `*` for one token and a last `>` for one or more. */
export function isFilter(text: string): boolean {
  return text.length <= maxSubjectLength && filterPattern.test(text) && !text.startsWith('>.')
}

/** Whether a subscription to `filter` receives messages for `subject`. */
export function matches(filter: readonly string[], subject: readonly string[]): boolean {
  for (const [index, wanted] of filter.entries()) {
    if (wanted === '>') return subject.length > index
    if (index >= subject.length || (wanted !== '*' && wanted !== subject[index])) return false
  }
  return filter.length === subject.length
}

/** @throws TypeError when `subject` is invalid, because the caller has not checked a part of it. */
function assertSubject(subject: string): void {
  if (!isSubject(subject)) {
    throw new TypeError(
      `${JSON.stringify(subject)} is not a valid subject: expected tokens without white space, "*" or ">", with dots between.`,
    )
  }
}

/** @throws TypeError when `filter` is invalid. */
export function assertFilter(filter: string): void {
  if (!isFilter(filter)) {
    throw new TypeError(
      `${JSON.stringify(filter)} cannot be subscribed to: expected tokens with dots between, "*" for any one, a last ">" for the rest.`,
    )
  }
}

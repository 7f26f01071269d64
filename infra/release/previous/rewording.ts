const wordsOfPhrase = 4

/** Codes and statuses inside a text, such as `lock-timeout`, `VERDICT_NO_LEADER` and `503`. */
const codes = /\b(?:[a-z]+(?:-[a-z]+)+|[A-Z]+(?:_[A-Z]+)+|[1-5]\d\d)\b/g

const link = / \(See docs\/reference\/errors\.md#[\w-]+\)$/

/**
 * Whether a text that a test has received may be a new wording of the one that it expects. The received text must have
 * a phrase that is new in Verdict, so that data and unchanged messages are compared as usual. The expected text must
 * have several words, and its codes must still be there. A message that has only gained a link to its code is accepted
 * too.
 */
export function isRewording(received: unknown, expected: unknown, newCode: string, previousCode: string): boolean {
  const text = expected instanceof RegExp ? expected.source : expected
  if (typeof received !== 'string' || typeof text !== 'string' || !text.includes(' ')) return false
  const unlinked = received.replace(link, '')
  if (unlinked !== received && (expected instanceof RegExp ? expected.test(unlinked) : unlinked === text)) return true
  if (text.match(codes)?.some((code) => !received.includes(code))) return false
  const words = received.split(' ')
  const phrases = words.slice(wordsOfPhrase - 1).map((_, at) => words.slice(at, at + wordsOfPhrase).join(' '))
  return phrases.some((phrase) => newCode.includes(phrase) && !previousCode.includes(phrase))
}

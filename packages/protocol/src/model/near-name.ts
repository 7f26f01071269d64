/** Shorter words have too many others that differ in one letter. */
const minLength = 4

/**
 * Returns the known name of which this one is a typing error: a letter is missing, too many, wrong, or is swapped with
 * the next, or only capitals and separators differ. Names that differ in a number, or in a short part as `shop-a` and
 * `shop-b` do, are both meant.
 */
export function nearName(name: string, known: Iterable<string>): string | undefined {
  return [...known].find((one) => one !== name && isSlip(one, name))
}

function isSlip(one: string, other: string): boolean {
  const [a, b] = [one, other].map((text) => text.toLowerCase().replaceAll(/[^a-z0-9]/g, ''))
  if (a === undefined || b === undefined) return false
  if (a === b) return true
  const parts = one.split('-')
  const others = other.split('-')
  const different = parts.flatMap((part, nth) => (part === others[nth] ? [] : [[part, others[nth] ?? ''] as const]))
  const [pair] = different
  return parts.length === others.length && different.length === 1 && pair !== undefined && isOneLetterOff(...pair)
}

function isOneLetterOff(one: string, other: string): boolean {
  const [short, long] = one.length <= other.length ? [one, other] : [other, one]
  let at = 0
  while (at < short.length && short[at] === long[at]) at += 1
  const isSwapped = short[at] === long[at + 1] && short[at + 1] === long[at]
  if (isSwapped && short.slice(at + 2) === long.slice(at + 2)) return true
  if (short.length < minLength || /\d/.test(`${short[at] ?? ''}${long[at] ?? ''}`)) return false
  return short.slice(at + 1) === long.slice(at + 1) || short.slice(at) === long.slice(at + 1)
}

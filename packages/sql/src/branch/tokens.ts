// Finds the literals, quoted names and comments in SQL. A regular expression for a whole token would overflow the stack
// at millions of escapes, and would scan the text again from each opening that is not closed.

/** The tokens of one database. */
export interface Dialect {
  /** Matches the opening of a token, or a whole token that needs no closing. It has the flag `g`. */
  readonly opening: RegExp
  /** Returns the position after the token, or infinity if it is not closed. `from` is the end of its opening. */
  readonly endOf: (text: string, opening: string, from: number) => number
}

/** Replaces each token. After one that is not closed, the rest of the text stays as it is. */
export function replaceTokens(
  text: string,
  { opening, endOf }: Dialect,
  replace: (token: string, index: number) => string,
): string {
  let replaced = ''
  let from = 0
  opening.lastIndex = 0
  for (let found = opening.exec(text); found; found = opening.exec(text)) {
    const end = endOf(text, found[0], opening.lastIndex)
    if (end > text.length) break
    replaced += text.slice(from, found.index) + replace(text.slice(found.index, end), found.index)
    from = end
    opening.lastIndex = end
  }
  return replaced + text.slice(from)
}

/** Returns the position after the next `closing`, or infinity if there is none. */
export function endAfter(text: string, closing: string, from: number): number {
  const at = text.indexOf(closing, from)
  return at < 0 ? Number.POSITIVE_INFINITY : at + closing.length
}

/** Like `endAfter`, for a string in which a backslash or a second quote escapes a quote. */
export function endOfEscaped(text: string, quote: string, from: number): number {
  for (let at = from; at < text.length; at += 1) {
    if (text[at] === '\\' || (text[at] === quote && text[at + 1] === quote)) at += 1
    else if (text[at] === quote) return at + 1
  }
  return Number.POSITIVE_INFINITY
}

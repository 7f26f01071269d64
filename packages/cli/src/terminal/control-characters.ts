/**
 * Characters that could make a terminal overwrite other output, that change the order in which text is shown, or that
 * no XML may have. Names and reasons come from services and clients.
 */
const controls = /[\p{Cc}\p{Bidi_Control}\uFFFE\uFFFF]/gu

/** Returns the data with all control characters escaped. */
export function escapeControlCharacters<T>(data: T): T {
  if (typeof data === 'string') return data.replace(controls, escaped) as T
  if (Array.isArray(data)) return data.map(escapeControlCharacters) as T
  if (typeof data !== 'object' || data === null) return data
  return Object.fromEntries(Object.entries(data).map(([name, value]) => [name, escapeControlCharacters(value)])) as T
}

/**
 * Returns the text with all control characters escaped, except for line feeds and tabs. The output of `JSON.stringify`
 * keeps its meaning.
 */
export function escapeLines(text: string): string {
  return text.replace(controls, (letter) => (letter === '\n' || letter === '\t' ? letter : escaped(letter)))
}

/**
 * The characters from U+007F on, which `JSON.stringify` does not escape, get an escape sequence that is valid in JSON.
 */
function escaped(letter: string): string {
  const code = letter.charCodeAt(0).toString(16)
  return letter < ' ' ? `\\x${code.padStart(2, '0')}` : `\\u${code.padStart(4, '0')}`
}

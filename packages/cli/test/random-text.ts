import { SeededRandom } from '@verdict/runtime/simulated'

/** Control characters other than tabs and line feeds, and the characters that change the direction of text. */
export const controls: RegExp = /[^\P{Cc}\t\n]|\p{Bidi_Control}/u

const directions = Array.from('\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069')

const pieces = [
  ...directions,
  ...Array.from('\0\b\t\n\r\u007f\u0085\u009b\u2028\ufeff\uffff"\\<&` é😀'),
  '\u001b[2K',
  '\u001b[31m',
  '\u001b]0;title\u0007',
  '\\x0a',
  '\\u202e',
  '-5',
  '1e3',
  'null',
  '{"a":1}',
]

/** Returns one generator for each example of a property. SEED selects other examples. */
export function examples(count: number): readonly SeededRandom[] {
  return Array.from({ length: count }, (_, index) => new SeededRandom(Number(process.env['SEED'] ?? 1), `/${index}`))
}

/** Returns a text of up to five pieces that are difficult to print. */
export function randomText(random: SeededRandom): string {
  return Array.from({ length: random.integer(0, 5) }, () => random.pick(pieces)).join('')
}

/** Returns a text that starts with `MESSAGE`, and has every character that changes the direction of text. */
export function randomMessage(random: SeededRandom): string {
  return `MESSAGE${directions.map((direction) => direction + random.pick(pieces)).join('')}`
}

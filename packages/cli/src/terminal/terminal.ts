import { styleText } from 'node:util'
import { escapeLines } from './control-characters.ts'

export type Style = 'bold' | 'dim' | 'green' | 'yellow' | 'red'

/** Colours a text, unless the output shows no colours. */
export type Paint = (style: Style, text: string) => string

/** Output of a command: data on one stream, everything else on the other. */
export interface Terminal {
  readonly out: (text: string) => void
  readonly err: (text: string) => void
  /** For text that goes to `out`. */
  readonly paint: Paint
}

/** The streams of this process. `NO_COLOR`, `FORCE_COLOR` and a stream without a terminal are respected. */
export const processTerminal: Terminal = {
  out: (text) => process.stdout.write(text),
  err: (text) => process.stderr.write(text),
  paint: (style, text) => styleText(style, text, { stream: process.stdout }),
}

/** The escape sequences that start and end a `Style`. */
const styleSequences = new RegExp(`(${String.fromCharCode(0x1b)}\\[(?:1|2|22|31|32|33|39)m)`)

/**
 * Returns a terminal that escapes control characters in everything that is written to it, except for line feeds, tabs
 * and the colours of `paint`.
 */
export function protectTerminal({ out, err, paint }: Terminal): Terminal {
  const escapeAroundStyles = (text: string): string =>
    text
      .split(styleSequences)
      .map((part, index) => (index % 2 === 0 ? escapeLines(part) : part))
      .join('')
  return {
    out: (text) => out(escapeAroundStyles(text)),
    err: (text) => err(escapeLines(text)),
    paint: (style, text) => paint(style, escapeLines(text)),
  }
}

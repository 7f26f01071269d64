import { escapeLines } from './terminal/control-characters.ts'

/** Text that is markup, and was made by `markup`. */
export class Markup {
  readonly text: string
  constructor(text: string) {
    this.text = text
  }
}

type Part = Markup | string | number | undefined | false | readonly Part[]

/**
 * Makes HTML or SVG. An inserted value stays text, unless it was made by `markup` as well. Its control characters are
 * shown as escape sequences, so that they cannot reorder the text around it.
 */
export function markup(literals: TemplateStringsArray, ...parts: readonly Part[]): Markup {
  return new Markup(literals.reduce((text, literal, index) => text + written(parts[index - 1]) + literal))
}

function written(part: Part): string {
  if (part instanceof Markup) return part.text
  if (part === undefined || part === false) return ''
  if (typeof part === 'object') return part.map(written).join('')
  return escapeLines(String(part)).replace(/[&<>"']/g, (letter) => `&#${letter.charCodeAt(0)};`)
}

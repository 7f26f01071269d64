import { describeAge } from '@verdict/admin'
import { type Markup, markup } from '../markup.ts'

/** An age, whose number and unit stay on one line. */
export function age(ms: number): string {
  return describeAge(ms).replace(' ', '\u00a0')
}

/** A number with thousands separators, or a dash if it is unknown. */
export function amount(value: number | null | undefined): string {
  return value?.toLocaleString('en') ?? '–'
}

/** A duration, with a decimal only if it is short. */
export function milliseconds(value: number | undefined): string {
  return value === undefined ? amount(value) : `${amount(Number(value.toFixed(value < 10 ? 1 : 0)))}\u00a0ms`
}

/** Writes a list of names and values. A fact without a value is left out. */
export function writeFacts(facts: Readonly<Record<string, string | Markup | undefined>>): Markup {
  const rows = Object.entries(facts).map(
    ([name, value]) => value !== undefined && markup`<div><dt>${name}</dt><dd>${value}</dd></div>`,
  )
  return markup`<dl>${rows}</dl>`
}

/** Writes a table, which scrolls sideways if the window is too narrow. */
export function writeTable(
  titles: readonly (string | Markup)[],
  rows: readonly (readonly (string | Markup)[])[],
): Markup {
  return markup`<div class="wide"><table><thead><tr>${titles.map((title) => markup`<th scope="col">${title}</th>`)}</tr></thead>
<tbody>${rows.map((cells) => markup`<tr>${cells.map((cell) => markup`<td>${cell}</td>`)}</tr>`)}</tbody></table></div>`
}

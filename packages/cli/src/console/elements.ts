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

/** The parts of `2026-01-31 12:00:00` that a time can show. */
const timeParts = { date: [0, 19], seconds: [11, 19], minutes: [11, 16] } as const

/**
 * Writes a time that is given in ISO 8601 or in ms since 1970. Every time of the console is in UTC, as in the logs and
 * the command line, so that operators in different places can compare what they see.
 */
export function time(at: string | number | null | undefined, parts: keyof typeof timeParts = 'date'): Markup {
  const iso: string | null = new Date(at ?? Number.NaN).toJSON()
  if (iso === null) return markup`Unknown`
  return markup`<time>${iso.slice(...timeParts[parts]).replace('T', ' ')} UTC</time>`
}

/** Writes a list of names and values. A fact without a value is left out. */
export function writeFacts(facts: Readonly<Record<string, string | Markup | undefined>>): Markup {
  const rows = Object.entries(facts).map(
    ([name, value]) => value !== undefined && markup`<div><dt>${name}</dt><dd>${value}</dd></div>`,
  )
  return markup`<dl>${rows}</dl>`
}

/** Writes a table. On a phone each row becomes a block, in which the cells show their titles. */
export function writeTable(titles: readonly string[], rows: readonly (readonly (string | Markup)[])[]): Markup {
  return markup`<div class="wide"><table><thead><tr>${titles.map((title) => markup`<th scope="col">${title}</th>`)}</tr></thead>
<tbody>${rows.map((cells) => markup`<tr>${cells.map((cell, at) => writeCell(cell, titles[at]))}</tr>`)}</tbody></table></div>`
}

/** Only a cell with a long word may break within words, because the browser would squeeze the other cells too. */
function writeCell(cell: string | Markup, title: string | undefined): Markup {
  const hasLongWord = /[^ \n]{20}/.test(markup`${cell}`.text.replaceAll(/<[^>]*>/g, ' '))
  return markup`<td data-title="${title}"${hasLongWord && markup` class="long"`}>${cell}</td>`
}

/** Writes a link to the page at `path` for each value of one filter. The links keep the other filters. */
export function writeFilter(
  path: string,
  filter: URLSearchParams,
  title: string,
  choices: readonly (readonly [value: string, text: string])[],
): Markup {
  const name = title.toLowerCase()
  const links = [['', 'All'] as const, ...choices].map(([value, text]) => {
    const query = new URLSearchParams({ ...Object.fromEntries(filter), [name]: value })
    return markup`<a href="${path}?${query.toString()}"${(filter.get(name) ?? '') === value && markup` aria-current="true"`}>${text}</a>`
  })
  return markup`<nav aria-label="${title}"><b>${title}</b>${links}</nav>`
}

/** Writes the links to the first and the next page of a list. `next` is the value of `after` for the next page. */
export function writePager(path: string, query: URLSearchParams, next: string | undefined): Markup {
  const link = (after: string, text: string): Markup =>
    markup` <a href="${path}?${new URLSearchParams({ ...Object.fromEntries(query), after }).toString()}">${text}</a>`
  return markup`${Boolean(query.get('after')) && link('', 'First page')}${next !== undefined && link(next, 'Next page')}`
}

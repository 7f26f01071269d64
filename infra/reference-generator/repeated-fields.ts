import { code } from './markdown.ts'

/** The cells of a field in the wire format: its path, its type, its first release and its meaning. */
export type FieldRow = readonly [path: string, form: string, since: string, meaning: string]

/** The fields of a map that the page has already described. */
export interface DescribedFields {
  /** A link to the description. */
  readonly link: string
  /** Each row as JSON, with its path from that map. */
  readonly rows: readonly string[]
}

/** A reference to fewer fields would be harder to read than the fields. */
const minFields = 3

/**
 * Returns the rows of a message or a type. If a map has all the fields of one that is in `described`, it refers to that map instead of repeating them. The maps
 * of these rows are added to `described`.
 */
export function withoutRepetitions(rows: readonly FieldRow[], link: string, described: DescribedFields[]): FieldRow[] {
  const omitted = new Set<FieldRow>()
  const kept: FieldRow[] = []
  for (const row of rows) {
    if (omitted.has(row)) continue
    const [path, form, since, meaning] = row
    const name = path.replace(/\?$/, '')
    const inner = fieldsInside(name, rows)
    const [same] = described
      .filter((one) => one.rows.every((text) => inner.has(text)))
      .toSorted((a, b) => b.rows.length - a.rows.length)
    for (const [text, one] of inner) if (same?.rows.includes(text)) omitted.add(one)
    const hasMore = inner.size > (same?.rows.length ?? 0)
    if (hasMore && inner.size >= minFields)
      described.push({ link: `${code(name)} in ${link}`, rows: [...inner.keys()] })
    const reference =
      same &&
      `${form.startsWith('list') ? 'Each item' : 'It'} has the fields of ${same.link}${hasMore ? ', and those below' : ''}.`
    kept.push([path, form, since, [meaning, reference].filter(Boolean).join(' ')])
  }
  if (rows.length >= minFields) described.push({ link, rows: rows.map((row) => JSON.stringify(row)) })
  return kept
}

/** The rows inside a map or inside the items of a list, by their JSON. */
function fieldsInside(name: string, rows: readonly FieldRow[]): ReadonlyMap<string, FieldRow> {
  const inner = rows.flatMap((row) => {
    const [path, ...others] = row
    const prefix = [`${name}.`, `${name}[].`].find((one) => path.startsWith(one))
    return prefix === undefined ? [] : [[JSON.stringify([path.slice(prefix.length), ...others]), row] as const]
  })
  return new Map(inner)
}

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { namesIn, tablesOf } from '../../../test/repository/tables.ts'

const reference = ['cli.md', 'json-output.md']
  .map((page) => readFileSync(join(import.meta.dirname, '../../../docs/reference', page), 'utf8'))
  .join('\n')

/**
 * The example in the reference that stands under `<!-- name -->`, or that is generated as the output of this command.
 */
export function documented(name: string): unknown {
  const marker = `<!-- (?:${name}|reference: output ${name.replace(' ', '/')}) -->`
  const example = new RegExp(`${marker}\n+\`\`\`json\n([^]*?)\n\`\`\``).exec(reference)?.[1]
  if (example === undefined) throw new Error(`the reference has no example of ${name}`)
  return JSON.parse(example)
}

/** The fields in the table of a type. */
export function documentedFields(type: string): readonly string[] {
  const table = tablesOf({ text: reference }).find(({ columns }) => columns[0] === `\`${type}\``)
  if (table === undefined) throw new Error(`the reference has no table of ${type}`)
  return table.rows.flatMap(([name]) => namesIn(name))
}

/** The paths of all fields inside a value, as `replicas[].start`. */
export function fieldsIn(value: unknown): readonly string[] {
  return shapeOf(value).map((line) => line.slice(1).replace(/(\[\])?: \w+$/, ''))
}

/** Every field by its path, with the type of its value; the first item of a list stands for all. */
export function shapeOf(value: unknown, path = ''): string[] {
  if (Array.isArray(value)) return shapeOf(value[0], `${path}[]`)
  if (typeof value !== 'object' || value === null) return [`${path}: ${value === null ? 'null' : typeof value}`]
  return Object.entries(value).flatMap(([key, inner]) => shapeOf(inner, `${path}.${key}`))
}

import type { Source } from './sources.ts'

/** A table of a page. */
export interface Table {
  /** The heading of the second level that it stands under. */
  readonly section: string
  readonly columns: readonly string[]
  /** Each row by its cells, in the order of the columns. */
  readonly rows: readonly (readonly string[])[]
}

/** All tables of a page, in their order. */
export function tablesOf({ text }: Pick<Source, 'text'>): readonly Table[] {
  const tables: Table[] = []
  let section = ''
  let rows: string[][] | undefined
  for (const line of text.replaceAll(/^```[\s\S]*?^```/gm, '').split('\n')) {
    if (line.startsWith('|')) {
      if (rows === undefined) {
        rows = []
        tables.push({ section, columns: cellsOf(line), rows })
      } else if (!/^[|\s:-]+$/.test(line)) rows.push(cellsOf(line))
      continue
    }
    rows = undefined
    if (line.startsWith('## ')) section = line.slice(3)
  }
  return tables
}

function cellsOf(line: string): string[] {
  return line
    .split(/(?<!\\)\|/)
    .slice(1, -1)
    .map((cell) => cell.trim())
}

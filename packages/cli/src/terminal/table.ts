import type { Paint, Style } from './terminal.ts'

export interface Column {
  readonly title: string
  readonly align?: 'left' | 'right'
}

/** Text of a cell, with or without a colour. */
export type Cell = string | { readonly text: string; readonly style: Style }

const gap = '  '

/** Formats rows under their titles. Each column is as wide as its widest cell. Ends with a line break. */
export function table(columns: readonly Column[], rows: readonly (readonly Cell[])[], paint: Paint): string {
  const titles = columns.map(({ title }): Cell => ({ text: title, style: 'bold' }))
  const lines = [titles, ...rows]
  const widths = columns.map((_, index) =>
    lines.reduce((width, cells) => Math.max(width, textOf(cells[index]).length), 0),
  )
  const line = (cells: readonly Cell[]): string =>
    columns
      .map(({ align }, index) => {
        const text = textOf(cells[index])
        const padding = ' '.repeat((widths[index] ?? 0) - text.length)
        const painted = paintCell(cells[index], paint)
        if (align === 'right') return `${padding}${painted}`
        return index === columns.length - 1 ? painted : `${painted}${padding}`
      })
      .join(gap)
  return lines.map((cells) => `${line(cells)}\n`).join('')
}

function textOf(cell: Cell | undefined): string {
  return typeof cell === 'object' ? cell.text : (cell ?? '')
}

function paintCell(cell: Cell | undefined, paint: Paint): string {
  return typeof cell === 'object' ? paint(cell.style, cell.text) : (cell ?? '')
}

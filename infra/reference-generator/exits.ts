import type { Context } from './context.ts'
import { cell, table } from './markdown.ts'

export function writeExits(_: readonly string[], { page, declarations }: Context): string {
  const codes = declarations.valuesOf('packages/admin/src/process/exit-codes.ts', 'exitCodes')
  return table(
    ['code', 'meaning'],
    codes.map(({ type, doc }) => [type, cell(doc, page)]),
  )
}

// Reads recipes from the manual, so that a test runs the very text that users copy.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

const root = join(import.meta.dirname, '..', '..', '..', '..')

/** The text of a file, such as an example. The path begins at the root of the repository. */
export function file(path: string): string {
  return readFileSync(join(root, path), 'utf8')
}

/** The blocks of a page that contain code for an application or its database. */
export function blocksOf(page: string): string[] {
  return [...file(page).matchAll(/^ *```(?:ts|js|diff|sql)\n([\s\S]*?)^ *```/gm)].map(([, code = '']) => code)
}

/** The one code block of the page that contains this text. */
export function block(page: string, text: string): string {
  const [first, ...more] = blocksOf(page).filter((code) => code.includes(text))
  if (first === undefined || more.length > 0) throw new Error(`${page} must have exactly one block with: ${text}`)
  return first
}

/** The part of a page's code block that begins with `first`, and ends before `next` or with the block. */
export function excerpt(page: string, first: string, next?: string): string {
  const code = block(page, first)
  if (next !== undefined && !code.includes(next)) throw new Error(`${page} no longer has: ${next}`)
  return code.slice(code.indexOf(first), next === undefined ? undefined : code.indexOf(next))
}

/** Ties a test to advice in prose, and returns that text. Line breaks count as spaces. */
export function advice(page: string, text: string): string {
  if (!file(page).replaceAll(/\s+/g, ' ').includes(text)) throw new Error(`${page} no longer says: ${text}`)
  return text
}

import type { Context } from './context.ts'
import { anchorOf } from './markdown.ts'

/** The table of contents of a page: a link to each heading of the second level. */
export function writeContents(_: readonly string[], { text }: Context): string {
  const headings = text.replaceAll(/^```[\s\S]*?^```/gm, '').matchAll(/^## (.*)$/gm)
  return [...headings].map(([, heading = '']) => `- [${heading}](#${anchorOf(heading)})`).join('\n')
}

import { readFile } from 'node:fs/promises'
import { basename, join, posix } from 'node:path'
import type { Token } from 'markdown-it'
import { Markup, markup } from '../markup.ts'
import type { Page } from './page.ts'

// Shows the manual of the installed package, so that runbooks match the release and need no internet access.

/** The root of the package. This code runs in `dist/chunks`, or from source in `packages/cli/src/console`. */
const root = join(import.meta.dirname, basename(import.meta.dirname) === 'console' ? '../../../..' : '../..')

/** No part of such a path can lead out of the manual. */
const pagePath = /^docs(\/[\w-]+)+\.md$/

/**
 * The address of a page, given its path from the root of the package, which may end with an anchor. Undefined for any
 * other target.
 */
function addressOf(target: string): string | undefined {
  return pagePath.test(target.replace(/#.*/, '')) ? `manual?page=${target}` : undefined
}

/** Links to a page of the manual. Any other target gives only the text. */
export function linkToManual(target: string): Markup {
  const address = addressOf(target)
  return address === undefined ? markup`${target}` : markup`<a href="${address}">${target}</a>`
}

/** Returns undefined if the manual has no such page. */
export async function manualPage(path: string): Promise<Page | undefined> {
  const text = pagePath.test(path) ? await readFile(join(root, path), 'utf8').catch(() => undefined) : undefined
  if (text === undefined) return undefined
  return await renderMarkdown(text, path)
}

/** Renders the text of the page at `path`. HTML stays text, and only links within the manual are kept. */
export async function renderMarkdown(text: string, path: string): Promise<Page> {
  const { default: MarkdownIt } = await import('markdown-it')
  const markdown = new MarkdownIt({ html: false })
  const { rules } = markdown.renderer
  rules['table_open'] = () => '<div class="wide"><table>'
  rules['table_close'] = () => '</table></div>'
  // The package has no pictures.
  rules['image'] = (tokens, at) => markup`${tokens[at]?.content}`.text
  // Comments mark generated and tested parts of the manual. With HTML turned off, they would show as text.
  const tokens = markdown.parse(text.replace(/^ *<!--.*?-->/gms, ''), {})
  let title: string | undefined
  for (const [at, token] of tokens.entries()) {
    restrictLinks(token.children ?? [], path)
    if (token.type !== 'heading_open') continue
    const heading = tokens[at + 1]?.content ?? ''
    title ??= heading
    token.attrSet('id', anchorOf(heading))
  }
  const body = new Markup(markdown.renderer.render(tokens, markdown.options, {}))
  return { title: title ?? path, refresh: 'never', main: markup`<main class="manual">${body}</main>` }
}

/** The anchor that GitHub gives to a heading. */
function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-')
}

/** Points links within the manual to the console, and leaves only the text of other links. */
function restrictLinks(tokens: readonly Token[], path: string): void {
  let address: string | undefined
  for (const token of tokens) {
    if (token.type === 'link_open') {
      const target = String(token.attrGet('href'))
      address = addressOf(target.startsWith('#') ? path + target : posix.join(path, '..', target))
      token.attrSet('href', address ?? '')
    }
    if (token.tag === 'a') token.hidden = address === undefined
  }
}

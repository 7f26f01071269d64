import { readFile } from 'node:fs/promises'
import { basename, join, posix } from 'node:path'
import { type Markup, markup } from '../markup.ts'
import { writeTable } from './elements.ts'
import type { Page } from './page.ts'

// Shows the manual of the installed package, so that runbooks match the release and need no internet access. It reads only the Markdown that the manual uses.

/** The root of the package. This code runs in `dist/chunks`, or from source in `packages/cli/src/console`. */
const root = join(import.meta.dirname, basename(import.meta.dirname) === 'console' ? '../../../..' : '../..')

/** No part of such a path can lead out of the manual. */
const pagePath = /^docs(\/[\w-]+)+\.md$/

/** Links to a page by its path from the root of the package, which may end with an anchor. Any other target gives only the text. */
export function linkToManual(target: string, text: string | readonly Markup[] = target): Markup {
  return pagePath.test(target.replace(/#.*/, ''))
    ? markup`<a href="manual?page=${target}">${text}</a>`
    : markup`${text}`
}

/** Returns undefined if the manual has no such page. */
export async function manualPage(path: string): Promise<Page | undefined> {
  const text = pagePath.test(path) ? await readFile(join(root, path), 'utf8').catch(() => undefined) : undefined
  if (text === undefined) return undefined
  const [, title = path] = /^# (.*)/m.exec(text) ?? []
  return { title, main: markup`<main class="manual">${writeBlocks(text.replaceAll('\r', ''), path)}</main>` }
}

/** The kinds of block, in the order in which they are tried. */
const blocks = new RegExp(
  [
    /^<!--[\s\S]*?-->/,
    /^```.*\n(?<code>[\s\S]*?)^```/,
    /^(?<marks>#{1,6}) (?<heading>.*)/,
    /(?<table>(?:^\|.*\n?)+)/,
    /(?<list>(?:^(?:-|\d+\.) .*(?:\n+ +.*)*\n*)+)/,
    /(?<paragraph>^.+(?:\n(?!```|<!--|- |1\. ).+)*)/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'gm',
)

function writeBlocks(text: string, path: string): readonly Markup[] {
  return [...text.matchAll(blocks)].map(({ groups = {} }) => {
    const { code, marks = '', heading, table, list, paragraph } = groups
    if (code !== undefined) return markup`<pre><code>${code}</code></pre>`
    if (heading !== undefined) {
      const anchor = heading
        .toLowerCase()
        .replace(/[^\w -]/g, '')
        .replaceAll(' ', '-')
      return markup`<h${marks.length} id="${anchor}">${writeInline(heading, path)}</h${marks.length}>`
    }
    if (table !== undefined) {
      const [titles = [], , ...rows] = table
        .trim()
        .split('\n')
        .map((row) => writeCells(row, path))
      return writeTable(titles, rows)
    }
    if (list !== undefined) return writeList(list, path)
    return markup`${paragraph !== undefined && markup`<p>${writeInline(paragraph, path)}</p>`}`
  })
}

function writeCells(row: string, path: string): readonly Markup[] {
  const cells = row.split(/(?<!\\)\|/).slice(1, -1)
  return cells.map((cell) => markup`${writeInline(cell.replaceAll('\\|', '|'), path)}`)
}

function writeList(list: string, path: string): Markup {
  const items = list.split(/\n(?=\S)/).map((item) => {
    const indent = item.indexOf(' ') + 1
    return markup`<li>${writeBlocks(item.slice(indent).replaceAll(`\n${' '.repeat(indent)}`, '\n'), path)}</li>`
  })
  return list.startsWith('-')
    ? markup`<ul>${items}</ul>`
    : markup`<ol start="${Number.parseInt(list, 10)}">${items}</ol>`
}

const spans = /`([^`]+)`|\*\*(.+?)\*\*|\*(\w[^*`]*)\*|!?\[([^\]]+)\]\(([^)]+)\)|.[^`*![]*/gs

function writeInline(text: string, path: string): readonly Markup[] {
  return [...text.matchAll(spans)].map(([plain, code, strong, emphasis, label, target = '']) => {
    if (code !== undefined) return markup`<code>${code}</code>`
    if (strong !== undefined) return markup`<strong>${writeInline(strong, path)}</strong>`
    if (emphasis !== undefined) return markup`<em>${emphasis}</em>`
    if (label === undefined) return markup`${plain}`
    return linkToManual(
      target.startsWith('#') ? path + target : posix.join(path, '..', target),
      writeInline(label, path),
    )
  })
}

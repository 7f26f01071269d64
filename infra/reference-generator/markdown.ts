import { posix } from 'node:path'

export function table(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  return [columns, columns.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

/** Merges rows that follow each other and differ only in their first cell. */
export function mergeRows(rows: readonly (readonly string[])[]): readonly (readonly string[])[] {
  const merged: string[][] = []
  for (const [first = '', ...rest] of rows) {
    const last = merged.at(-1)
    if (last !== undefined && rest.every((text, at) => text === last[at + 1])) last[0] += `, ${first}`
    else merged.push([first, ...rest])
  }
  return merged
}

export function code(text: string): string {
  return `\`${text.replaceAll('|', '\\|')}\``
}

/** A doc comment as the cell of a page: one line without examples, in which the name of another page is a link. */
export function cell(doc: string, page: string): string {
  return doc
    .replaceAll(/```[\s\S]*?```/g, '')
    .trim()
    .replace(/:$/, '.')
    .replaceAll(/\s+/g, ' ')
    .replaceAll('|', '\\|')
    .replaceAll(/\b(docs\/[\w/-]+\.md)(?:#([\w-]+))?/g, (target, path: string, anchor = '') =>
      link(path === page ? anchor.replaceAll('-', ' ') : posix.basename(path), target, page),
    )
}

/** A doc comment as the text of a page, without its examples. */
export function paragraphs(doc: string, page: string): string {
  const parts = doc.replaceAll(/```[\s\S]*?```/g, '').split(/\n\s*\n/)
  return parts
    .map((part) => cell(part, page).replaceAll('\\|', '|'))
    .filter(Boolean)
    .join('\n\n')
}

const proseWidth = 100

/** A code block, or a line that is a heading, a row of a table or an item of a list. Any other line is captured. */
const blockOrProse = /^```[\s\S]*?^```$|^(?:#|\||- ).*|^(.+)/gm

/** A word, with its code spans and links whole, and with any following word that would begin a list or a heading. */
const unbreakable = /(?:`[^`]*`|\[[^\]]*\]\([^)]*\)|\S| (?=(?:\d+[.)]|[-+*>#|]+)(?: |$)))+/g

/** Wraps the paragraphs of a generated part, each of which is one line. */
export function wrapProse(text: string): string {
  return text.replaceAll(blockOrProse, (block, prose: string | undefined) => {
    if (prose === undefined) return block
    const lines: string[] = []
    for (const [word] of prose.matchAll(unbreakable)) {
      const last = lines.at(-1)
      if (last === undefined || last.length + 1 + word.length > proseWidth) lines.push(word)
      else lines[lines.length - 1] = `${last} ${word}`
    }
    return lines.join('\n')
  })
}

/** A link from a page to a file of the repository, which may name a heading of it. */
export function link(text: string, target: string, page: string): string {
  const [path = '', anchor] = target.split('#')
  const way = path === page ? '' : posix.relative(posix.dirname(page), path)
  return `[${text}](${way}${anchor === undefined ? '' : `#${anchor}`})`
}

/** The anchor that GitHub gives to a heading. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\w\- ]/g, '')
    .replaceAll(' ', '-')
}

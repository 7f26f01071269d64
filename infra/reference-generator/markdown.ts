import { posix } from 'node:path'

export function table(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  return [columns, columns.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')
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

/**
 * A doc comment as a short cell: its first sentence, its warnings in bold, and the page that explains it. The editor
 * shows the rest.
 */
export function summary(doc: string, page: string): string {
  const sentences = doc.replaceAll(/\s+/g, ' ').split(/(?<=\.\**) (?=[A-Z`*])/)
  const text = sentences.filter((sentence, at) => at === 0 || sentence.includes('**')).join(' ')
  const [path] = /\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/.exec(doc) ?? []
  return cell(path === undefined || text.includes(path) ? text : `${text} See ${path}.`, page)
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

/**
 * A code block, or a line that is a heading, a row of a table or a link of the contents. Any other line is captured.
 */
const blockOrProse = /^```[\s\S]*?^```$|^(?:#|\||- \[).*|^(.+)/gm

/** A word, with its code spans and links whole, and with any following word that would begin a list or a heading. */
const unbreakable = /(?:`[^`]*`|\[[^\]]*\]\([^)]*\)|\S| (?=(?:\d+[.)]|[-+*>#|]+)(?: |$)))+/g

/** Wraps the paragraphs of a generated part, each of which is one line. */
export function wrapProse(text: string): string {
  return text.replaceAll(blockOrProse, (block, prose: string | undefined) => {
    if (prose === undefined) return block
    const indent = prose.startsWith('- ') ? '  ' : ''
    const lines: string[] = []
    for (const [word] of prose.matchAll(unbreakable)) {
      const last = lines.at(-1)
      if (last === undefined) lines.push(word)
      else if (last.length + 1 + word.length > proseWidth) lines.push(indent + word)
      else lines[lines.length - 1] = `${last} ${word}`
    }
    return lines.join('\n')
  })
}

/** A link from a page to a file of the repository, which may name a heading of it. */
function link(text: string, target: string, page: string): string {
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

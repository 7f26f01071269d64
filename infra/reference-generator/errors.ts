import { globSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Context } from './context.ts'
import { anchorOf, code, paragraphs, summary } from './markdown.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))
/** The server's errors are private, and one has the name of a public class. */
const text = globSync('packages/*/src/**/*.ts', { cwd: root, exclude: ['packages/admin', 'packages/server'] })
  .map((path) => readFileSync(`${root}/${path}`, 'utf8'))
  .join('\n')

/** What a doc comment says; `above` is the source up to what it is about. */
function docAbove(above: string): string | undefined {
  const [, comment] = /\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\s*$/.exec(above) ?? []
  return comment?.replaceAll(/^\s*\* ?/gm, '').replace(/^@[\s\S]*/m, '')
}

function about(name: string, above: string): string {
  const doc = docAbove(above)
  if (doc === undefined) throw new Error(`${name} has no doc comment`)
  return doc
}

/** Classes of errors, each with its code, or with the codes of the type that its code has. */
export function writeErrors(classes: readonly string[], context: Context): string {
  const sections = classes.flatMap((name) =>
    codesOfClass(name).map((one) => sectionOf(one.code, `${code(name)}: ${one.doc}`, name, context)),
  )
  return sections.join('\n\n')
}

/** The same as a short list, for errors whose messages have the remedy and do not link to the page. */
export function writeErrorList(classes: readonly string[], { page }: Context): string {
  const items = classes.flatMap((name) =>
    codesOfClass(name).map((one) => `- ${code(one.code)} (${code(name)}): ${summary(one.doc.trim(), page)}`),
  )
  return items.join('\n')
}

function codesOfClass(name: string): readonly Omit<Code, 'retryable'>[] {
  const match = new RegExp(`^(?:export )?class ${name} [\\s\\S]*?^}`, 'm').exec(text)
  if (match === null) throw new Error(`no source has a class called ${name}`)
  const above = text.slice(0, match.index)
  const [, type, own] = /^ {2}readonly code(?:: (\w+))?(?: = '(.*)')?$/m.exec(match[0]) ?? []
  return own === undefined ? codesOf(type ?? name) : [{ code: own, doc: about(name, above) }]
}

/**
 * The codes of a type, or of an object that says of each whether trying again can help. A second subject names the
 * class that has these codes.
 */
export function writeCodes([name = '', kind = name]: readonly string[], context: Context): string {
  const sections = codesOf(name).map(({ code: one, retryable, doc }) =>
    sectionOf(one, retryable === 'true' ? `${doc.trimEnd()} The error is \`retryable\`.` : doc, kind, context),
  )
  return sections.join('\n\n')
}

/**
 * The heading is the code, so that the code is its anchor. If the page already has that code, the heading also names
 * the class.
 */
function sectionOf(errorCode: string, doc: string, className: string, { page, anchors }: Context): string {
  const heading = anchors.has(anchorOf(errorCode)) ? `${code(errorCode)} (${code(className)})` : code(errorCode)
  anchors.add(anchorOf(heading))
  return `### ${heading}\n\n${paragraphs(doc, page)}`
}

interface Code {
  readonly code: string
  readonly retryable: string | undefined
  readonly doc: string
}

/**
 * The members of a union of texts, or of an object, as `'closed'`, `closed: { retryable: false }` and
 * `clientAborted: 'client-aborted'`.
 */
function codesOf(name: string): readonly Code[] {
  const [declaration = ''] =
    new RegExp(`^(?:export )?(?:type|const) ${name} =[\\s\\S]*?(?=\\n\\n|\\n\\})`, 'm').exec(text) ?? []
  const member = /^ {2}(?:\| )?(?:\w+: '([\w-]+)'|'?([\w-]+)'?(?:: \{ retryable: (\w+) \})?),?$/gm
  const codes = [...declaration.matchAll(member)].map(({ index, 1: value, 2: key = '', 3: retryable }) => ({
    code: value ?? key,
    retryable,
    doc: about(`${value ?? key} of ${name}`, declaration.slice(0, index)),
  }))
  if (codes.length === 0) throw new Error(`no source has codes called ${name}`)
  return codes
}

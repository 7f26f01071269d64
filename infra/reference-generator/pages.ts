import { globSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { writeContents } from './contents.ts'
import type { Context } from './context.ts'
import { Declarations } from './declarations.ts'
import { writeCodes, writeErrorList, writeErrors } from './errors.ts'
import { writeExits } from './exits.ts'
import { writeFunction } from './functions.ts'
import { writeGuarantees } from './guarantees.ts'
import { writeLimits } from './limits.ts'
import { anchorOf, wrapProse } from './markdown.ts'
import { writeEntries, writeMembers, writeMethods, writeNames, writeOptions } from './names.ts'
import { drawPictures } from './pictures.ts'
import { writeSettings } from './settings.ts'
import { writeMetrics, writeTelemetryData } from './telemetry.ts'
import { writeWireMessages } from './wire.ts'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** The pages that may have generated parts. */
const pagePatterns = ['docs/**/*.md', 'packages/testing/test/conformance/README.md']

/** What writes a part, by the first word of its marker: the others are its subjects. */
const writers: Readonly<Record<string, (subjects: readonly string[], context: Context) => string>> = {
  contents: writeContents,
  function: writeFunction,
  names: writeNames,
  entries: writeEntries,
  options: writeOptions,
  methods: writeMethods,
  members: writeMembers,
  errors: writeErrors,
  errorList: writeErrorList,
  codes: writeCodes,
  guarantees: writeGuarantees,
  exits: writeExits,
  settings: writeSettings,
  limits: writeLimits,
  metrics: writeMetrics,
}

/** A generated part, between `<!-- reference: options ServeOptions -->` and `<!-- end -->`. */
const part = /^(<!-- reference: (\w+)(.*) -->)\n[\s\S]*?^(<!-- end -->)$/gm

/** Every picture and data file, and every page with generated parts, by its path, as the code has them now. */
export function writePages(): ReadonlyMap<string, string> {
  const paths = globSync(pagePatterns, { cwd: root }).map((path) => path.replaceAll('\\', '/'))
  const pages = paths.map((path) => [path, readFileSync(`${root}/${path}`, 'utf8')] as const)
  const sections = new Map(pages.flatMap(([path, text]) => sectionsOf(path, text)))
  using declarations = new Declarations()
  return new Map([
    ...drawPictures(),
    ['docs/telemetry.json', writeTelemetryData(declarations)],
    ['docs/wire-messages.json', writeWireMessages(declarations)],
    ...pages
      .filter(([, text]) => text.includes('<!-- reference: '))
      .map(([page, text]): [string, string] => [
        page,
        writeParts({ page, text, declarations, sections, anchors: new Set() }),
      ]),
  ])
}

function writeParts(context: Context): string {
  return context.text.replaceAll(part, (_, begin: string, kind: string, subjects: string, end: string) => {
    const write = writers[kind]
    if (write === undefined) throw new Error(`${context.page}: nothing writes a part "${kind}"`)
    return `${begin}\n\n${wrapProse(write(subjects.trim().split(' '), context))}\n\n${end}`
  })
}

/** The functions, types and error classes that a page describes, each with the last heading before them. */
function sectionsOf(path: string, text: string): [name: string, section: string][] {
  let anchor = ''
  // Generated headings must not count, or a second run would write other links than the first.
  const written = text.replaceAll(part, '$1')
  return [
    ...written.matchAll(
      /^##+ (.*)$|^<!-- reference: (?:options|methods|members|function|errors|errorList) (.*) -->$/gm,
    ),
  ].flatMap(([, heading, subjects = '']) => {
    if (heading !== undefined) anchor = anchorOf(heading)
    const names = heading === undefined ? subjects.split(' ') : namesIn(heading, path)
    return names.map((name) => [name, `${path}#${anchor}`] satisfies [string, string])
  })
}

/** The function that a heading of the reference consists of, as in "`startService`". */
function namesIn(heading: string, path: string): readonly string[] {
  const isName = path.startsWith('docs/reference/') && /^`\w+`$/.test(heading)
  return isName ? [heading.replaceAll('`', '')] : []
}

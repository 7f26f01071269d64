import { metrics } from '@verdict/protocol/telemetry'
import { metrics as logMetrics } from '../../packages/raft/src/telemetry/names.ts'
import emitted from '../../test/processes/telemetry/emitted.json' with { type: 'json' }
import type { Context } from './context.ts'
import type { Declarations, Declared } from './declarations.ts'
import { cell, code, mergeRows, table } from './markdown.ts'

const names = 'packages/protocol/src/telemetry/names.ts'
const logNames = 'packages/raft/src/telemetry/names.ts'
const statements = 'packages/postgres/src/tracing.ts'

/** A span as one package emits it. */
interface Span {
  readonly name: string
  readonly package: string
  readonly kind: string
  readonly attributes: readonly string[]
  readonly events: readonly string[]
}

/** Spans that no scenario emits, in the format of emitted.json. `barrier` needs a commit while a snapshot opens. */
const furtherSpans = ['barrier | coordinator | INTERNAL |  | ']

/** Every span that the scenarios of the tests emit, and the further ones. */
const spans = [...emitted.spans, ...furtherSpans].toSorted().map((line): Span => {
  const [name = '', home = '', kind = '', attributes = '', events = ''] = line.split(' | ')
  return { name, package: home, kind, attributes: namesIn(attributes), events: namesIn(events) }
})

/** One row for each span whose name has a doc comment. The two ends of a request share a row. */
export function writeSpans(_: readonly string[], { page, declarations }: Context): string {
  const docs = docsOf(declarations, [names, 'spanNames'], [names, 'methods'])
  const docsOfPackages: Readonly<Record<string, ReadonlyMap<string, string>>> = {
    raft: docsOf(declarations, [logNames, 'spanNames']),
    postgres: docsOf(declarations, [statements, 'operations']),
  }
  const rows = spans.flatMap((span) => {
    const doc = (docsOfPackages[span.package] ?? docs).get(span.name.replace(/^.*\/(?!<)/, ''))
    return doc === undefined ? [] : [[code(span.package), code(span.name), cell(doc, page)]]
  })
  return table(
    ['Span', 'Package', 'Description'],
    mergeRows(rows).map(([packages = '', name = '', doc = '']) => [name, packages, doc]),
  )
}

/** The text of telemetry.json: the attributes and events of every span, and what each of them means. */
export function writeTelemetryData(declarations: Declarations): string {
  const eventDocs = docsOf(declarations, [names, 'spanEvents'], [logNames, 'proposerEvents'])
  const events = emitted.events.map((line) => {
    const [name = '', attributes = ''] = line.split(' | ')
    return { name, description: eventDocs.get(name), attributes: namesIn(attributes) }
  })
  const own = docsOf(declarations, [names, 'spanAttributes'], [names, 'labels'], [logNames, 'spanAttributes'])
  const attributes = Object.fromEntries([...own, ...docsOf(declarations, [names, 'conventions'])])
  return `${JSON.stringify({ attributes, events, spans }, null, 2)}\n`
}

export function writeMetrics(): string {
  const all = [...Object.values(metrics), ...Object.values(logMetrics)]
  const rows = emitted.metrics.map((line, at) => {
    const [name = '', home = '', instrument = '', unit = '', attributes = ''] = line.split(' | ')
    const { description = '' } = all.find((one) => one.name === name)?.options ?? {}
    const isRepeated = emitted.metrics[at - 1]?.startsWith(`${name} | `)
    return [code(name), code(home), code(instrument), code(unit), listed(attributes), isRepeated ? '' : description]
  })
  return table(['Metric', 'Package', 'Instrument', 'Unit', 'Attributes', 'What it measures'], rows)
}

function namesIn(list: string): readonly string[] {
  return list.split(', ').filter(Boolean)
}

function listed(list: string): string {
  return namesIn(list).map(code).join(', ')
}

/** The doc comments of some objects by the texts that they have as values. */
function docsOf(declarations: Declarations, ...objects: [path: string, name: string][]): ReadonlyMap<string, string> {
  const members = objects.flatMap(([path, name]) => declarations.valuesOf(path, name))
  return new Map(members.map((one) => [textOf(one), one.doc.replaceAll(/\s+/g, ' ')]))
}

/** `COMMIT` of `'COMMIT'`, `INSERT verdict.branch` of `{ name: 'INSERT', collection: 'verdict.branch' }`. */
function textOf({ type }: Declared): string {
  return [...type.matchAll(/'([^']*)'/g)].map(([, text]) => text).join(' ')
}

import { metrics } from '@verdict/protocol/telemetry'
import { metrics as logMetrics } from '../../packages/raft/src/telemetry/names.ts'
import emitted from '../../test/processes/telemetry/emitted.json' with { type: 'json' }
import type { Declarations, Declared } from './declarations.ts'
import { essentialMetrics } from './essentials.ts'
import { code, table } from './markdown.ts'
import { spanLinks } from './span-links.ts'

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

interface Metric {
  readonly name: string
  readonly packages: readonly string[]
  readonly instrument: string
  readonly unit: string
  readonly attributes: readonly string[]
  readonly description: string
}

/** Spans that no scenario emits, in the format of emitted.json. `barrier` needs a commit while a snapshot opens. */
const furtherSpans = ['barrier | coordinator | INTERNAL |  | ']

/** Every span that the scenarios of the tests emit, and the further ones. */
const spans = [...emitted.spans, ...furtherSpans].toSorted().map((line): Span => {
  const [name = '', home = '', kind = '', attributes = '', events = ''] = line.split(' | ')
  return { name, package: home, kind, attributes: namesIn(attributes), events: namesIn(events) }
})

/** The spans, each with the doc comment of its name if it has one. */
function describeSpans(declarations: Declarations): readonly (Span & { description: string | undefined })[] {
  const docs = docsOf(declarations, [names, 'spanNames'], [names, 'methods'])
  const docsOfPackages: Readonly<Record<string, ReadonlyMap<string, string>>> = {
    raft: docsOf(declarations, [logNames, 'spanNames']),
    postgres: docsOf(declarations, [statements, 'operations']),
  }
  return spans.map((span) => ({
    ...span,
    description: (docsOfPackages[span.package] ?? docs).get(span.name.replace(/^.*\/(?!<)/, '')),
  }))
}

/** The text of telemetry.json: every span and metric with its attributes, and what each of them means. */
export function writeTelemetryData(declarations: Declarations): string {
  const eventDocs = docsOf(declarations, [names, 'spanEvents'], [logNames, 'proposerEvents'])
  const events = emitted.events.map((line) => {
    const [name = '', attributes = ''] = line.split(' | ')
    return { name, description: eventDocs.get(name), attributes: namesIn(attributes) }
  })
  const own = docsOf(declarations, [names, 'spanAttributes'], [names, 'labels'], [logNames, 'spanAttributes'])
  const attributes = Object.fromEntries([...own, ...docsOf(declarations, [names, 'conventions'])])
  const data = { attributes, events, spans: describeSpans(declarations), links: spanLinks, metrics: describeMetrics() }
  return `${JSON.stringify(data, null, 2)}\n`
}

/** Each metric, with the attributes that it has in any package. */
function describeMetrics(): readonly Metric[] {
  const all = [...Object.values(metrics), ...Object.values(logMetrics)]
  const lines = emitted.metrics.map((line) => line.split(' | '))
  return [...Map.groupBy(lines, ([name = '']) => name)].map(([name, ofPackages]) => {
    const [, , instrument = '', unit = ''] = ofPackages[0] ?? []
    const attributes = new Set(ofPackages.flatMap((line) => namesIn(line[4] ?? '')))
    const { description = '' } = all.find((one) => one.name === name)?.options ?? {}
    const packages = ofPackages.map(([, home = '']) => home)
    return { name, packages, instrument, unit, attributes: [...attributes].toSorted(), description }
  })
}

export function writeMetrics(): string {
  const essential = describeMetrics().filter(({ name }) => essentialMetrics.includes(name))
  if (essential.length !== essentialMetrics.length) throw new Error('essentialMetrics names a metric that is gone')
  const rows = essential.map(({ name, description }) => [code(name), description])
  return table(['Metric', 'What it measures'], rows)
}

function namesIn(list: string): readonly string[] {
  return list.split(', ').filter(Boolean)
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

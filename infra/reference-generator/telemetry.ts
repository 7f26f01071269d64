import { metrics } from '@verdict/protocol/telemetry'
import { metrics as logMetrics } from '../../packages/raft/src/telemetry/names.ts'
import emitted from '../../test/processes/telemetry/emitted.json' with { type: 'json' }
import type { Context } from './context.ts'
import type { Declarations, Declared } from './declarations.ts'
import { cell, code, table } from './markdown.ts'

const names = 'packages/protocol/src/telemetry/names.ts'
const logNames = 'packages/raft/src/telemetry/names.ts'
const statements = 'packages/postgres/src/tracing.ts'

/** Every span that the scenarios of the tests emit. One that several packages have is explained once. */
export function writeSpans(_: readonly string[], { page, declarations }: Context): string {
  const explained = new Map<string, string>()
  const docs = docsOf(declarations, [names, 'spanNames'], [names, 'methods'])
  const docsOfPackages: Readonly<Record<string, ReadonlyMap<string, string>>> = {
    raft: docsOf(declarations, [logNames, 'spanNames']),
    postgres: docsOf(declarations, [statements, 'operations']),
  }
  const rows = emitted.spans.map((line) => {
    const [name = '', home = '', kind = '', attributes = '', events = ''] = line.split(' | ')
    const doc = (docsOfPackages[home] ?? docs).get(name.replace(/^.*\/(?!<)/, '')) ?? ''
    const isNew = explained.get(name) !== doc
    explained.set(name, doc)
    return [code(name), code(home), code(kind), listed(attributes), listed(events), isNew ? cell(doc, page) : '']
  })
  return table(['Span', 'Package', 'Kind', 'Attributes', 'Events', 'Description'], rows)
}

/** Every event on a span that the scenarios of the tests emit. */
export function writeEvents(_: readonly string[], { page, declarations }: Context): string {
  const docs = docsOf(declarations, [names, 'spanEvents'], [logNames, 'proposerEvents'])
  const rows = emitted.events.map((line) => {
    const [name = '', attributes = ''] = line.split(' | ')
    return [code(name), listed(attributes), cell(docs.get(name) ?? '', page)]
  })
  return table(['Event', 'Attributes', 'What happened'], rows)
}

export function writeAttributes(_: readonly string[], { page, declarations }: Context): string {
  const own = docsOf(declarations, [names, 'spanAttributes'], [names, 'labels'], [logNames, 'spanAttributes'])
  const rows = [...own, ...docsOf(declarations, [names, 'conventions'])].map(([name, doc]) => [
    code(name),
    cell(doc, page),
  ])
  return table(['Attribute', 'Description'], rows)
}

export function writeMetrics(): string {
  const all = [...Object.values(metrics), ...Object.values(logMetrics)]
  const rows = emitted.metrics.map((line) => {
    const [name = '', home = '', instrument = '', unit = '', attributes = ''] = line.split(' | ')
    const { description = '' } = all.find((one) => one.name === name)?.options ?? {}
    return [code(name), code(home), code(instrument), code(unit), listed(attributes), description]
  })
  return table(['Metric', 'Package', 'Instrument', 'Unit', 'Attributes', 'What it measures'], rows)
}

function listed(names: string): string {
  return names.split(', ').filter(Boolean).map(code).join(', ')
}

/** The doc comments of some objects by the texts that they have as values. */
function docsOf(declarations: Declarations, ...objects: [path: string, name: string][]): ReadonlyMap<string, string> {
  const members = objects.flatMap(([path, name]) => declarations.valuesOf(path, name))
  return new Map(members.map((one) => [textOf(one), one.doc]))
}

/** `COMMIT` of `'COMMIT'`, `INSERT verdict.branch` of `{ name: 'INSERT', collection: 'verdict.branch' }`. */
function textOf({ type }: Declared): string {
  return [...type.matchAll(/'([^']*)'/g)].map(([, text]) => text).join(' ')
}

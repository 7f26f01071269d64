import { metrics } from '@verdict/protocol/telemetry'
import { metrics as logMetrics } from '../../packages/raft/src/telemetry/names.ts'
import emitted from '../../test/processes/telemetry/emitted.json' with { type: 'json' }
import type { Context } from './context.ts'
import type { Declarations, Declared } from './declarations.ts'
import { cell, code, mergeRows, table } from './markdown.ts'

const names = 'packages/protocol/src/telemetry/names.ts'
const logNames = 'packages/raft/src/telemetry/names.ts'
const statements = 'packages/postgres/src/tracing.ts'

/** Attributes that a span always has together with another one. docs/reference/telemetry.md lists them above the table. */
const companions: Readonly<Record<string, readonly string[]>> = {
  'rpc.method': ['rpc.system.name'],
  'verdict.reason.code': ['verdict.reason.message'],
  'db.operation.name': ['db.namespace', 'db.system.name', 'server.address', 'server.port'],
}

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
    const implied = impliedIn(attributes.split(', '))
    const isNew = explained.get(name) !== doc
    explained.set(name, doc)
    return [
      code(name),
      code(home),
      code(kind),
      listed(attributes, implied),
      listed(events),
      isNew ? cell(doc, page) : '',
    ]
  })
  return table(['Span', 'Package', 'Kind', 'Attributes', 'Events', 'Description'], mergeRows(rows))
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
  const rows = emitted.metrics.map((line, at) => {
    const [name = '', home = '', instrument = '', unit = '', attributes = ''] = line.split(' | ')
    const { description = '' } = all.find((one) => one.name === name)?.options ?? {}
    const isRepeated = emitted.metrics[at - 1]?.startsWith(`${name} | `)
    return [code(name), code(home), code(instrument), code(unit), listed(attributes), isRepeated ? '' : description]
  })
  return table(['Metric', 'Package', 'Instrument', 'Unit', 'Attributes', 'What it measures'], rows)
}

/** The attributes that the table of spans omits, because the page says that they accompany another one. */
function impliedIn(attributes: readonly string[]): readonly string[] {
  return Object.entries(companions).flatMap(([name, others]) => {
    if (!attributes.includes(name)) return []
    if (!others.every((other) => attributes.includes(other)))
      throw new Error(`a span has ${name} without ${others.join(', ')}`)
    return others
  })
}

function listed(names: string, omitted: readonly string[] = []): string {
  return names
    .split(', ')
    .filter((name) => name !== '' && !omitted.includes(name))
    .map(code)
    .join(', ')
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

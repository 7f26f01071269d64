import { globSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { defaultSettings as participantDefaults } from 'verdict'
import { defaultSettings as raftDefaults } from 'verdict/raft'
import type { Context } from './context.ts'
import type { Declarations, Declared, Field } from './declarations.ts'
import { essentialNames, essentialOptions } from './essentials.ts'
import { cell, code, link, table } from './markdown.ts'

/** The packages whose types are explained. */
const packages = [
  'service',
  'client',
  'participant',
  'postgres',
  'mysql',
  'lmdb',
  'http',
  'nestjs',
  'testing',
  'telemetry',
  'raft',
  'cli',
]

const entries = fileURLToPath(new URL('../../packages/entries/src', import.meta.url))

/** Settings whose defaults are data. */
const defaults: Readonly<Record<string, object>> = {
  ParticipantSettings: participantDefaults,
  RaftSettings: raftDefaults,
}

/** What every error has. */
const ofErrors = new Set(['name', 'code', 'message', 'stack', 'cause'])

/** A longer type says less than the doc comment. */
const maxTypeLength = 60

/** A description that only says to which function or class a type belongs, such as "The options of `serve`." */
const obviousDescription =
  /^(?:(?:The )?(?:options|result|argument|codes) (?:of|for) (?:\S+ ){0,4}\S+|What `\S+` (?:returns|resolves to))\.$/i

/** The names that a typical service imports, with their entry points. */
export function writeEssentials(_: readonly string[], context: Context): string {
  const rows = Object.entries(essentialNames).flatMap(([home, names]) => {
    const exported = context.declarations.exportsOf(indexOf(home))
    const entry = code(['service', 'client', 'participant'].includes(home) ? 'verdict' : `verdict/${home}`)
    return names.map((name) => {
      const declared = exported.find((one) => one.name === name)
      if (declared === undefined) throw new Error(`${home} does not export ${name}`)
      return rowOf(declared, home, context).toSpliced(1, 0, entry)
    })
  })
  return table(['name', 'import from', 'description'], rows)
}

/** The other names that a package exports: functions and classes first. Names with an obvious description are listed below the table. */
export function writeNames([home = '']: readonly string[], context: Context): string {
  const essential = Object.values(essentialNames).flat()
  const exported = context.declarations.exportsOf(indexOf(home)).filter(({ name }) => !essential.includes(name))
  const sorted = exported.toSorted((a, b) => Number(a.isType) - Number(b.isType) || a.name.localeCompare(b.name, 'en'))
  const rows = sorted.map((one) => rowOf(one, home, context))
  const described = rows.filter(([, description = '']) => !obviousDescription.test(description))
  const others = rows.filter((row) => !described.includes(row)).map(([name]) => name)
  const parts: string[] = []
  if (described.length > 0) parts.push(table(['name', 'description'], described))
  if (others.length > 0) parts.push(`Types of options, results and error codes: ${others.join(', ')}.`)
  return parts.join('\n\n')
}

function rowOf(declared: Declared, home: string, { page, sections }: Context): readonly string[] {
  const section = sections.get(declared.name)
  const usage = code(declared.usage)
  const [first = ''] = docOf(declared, home).split('\n\n')
  return [section === undefined ? usage : link(usage, section, page), cell(first, page)]
}

/** The entries of `verdict` that begin with a doc comment: services do not need them. */
export function writeEntries(_: readonly string[], { page }: Context): string {
  const names = globSync('**/*.ts', { cwd: entries }).map((path) => path.replaceAll('\\', '/').replace(/\.ts$/, ''))
  const rows = names.toSorted().flatMap((name) => {
    const [, doc] = /^\/\*\* (.*) \*\//.exec(readFileSync(`${entries}/${name}.ts`, 'utf8')) ?? []
    return doc === undefined ? [] : [[code(`verdict/${name}`), cell(doc, page)]]
  })
  return table(['entry', 'description'], rows)
}

/** The options of a function. Several types are given together. Advanced options get a second table. */
export function writeOptions(types: readonly string[], { page, declarations }: Context): string {
  const [type = ''] = types
  const known = new Map<string, unknown>(Object.entries(defaults[type] ?? {}))
  const members = membersOf(types, declarations).toSorted((a, b) => Number(a.isOptional) - Number(b.isOptional))
  const rows = members.map((one) => {
    const value = known.has(one.name) ? shown(one.name, known.get(one.name)) : one.tags.get('default')
    if (value === undefined && one.isOptional) throw new Error(`${type}.${one.name} has no @default`)
    return [code(one.name), typeOf(one), cell(literals(value ?? 'required'), page), cell(docOf(one, type), page)]
  })
  const columns = [code(type), 'type', 'default', '']
  const essential = essentialOptions[type]?.map(code)
  if (essential === undefined) return table(columns, rows)
  const usual = rows.filter(([name = '']) => essential.includes(name))
  if (usual.length !== essential.length) throw new Error(`${type} lacks one of ${essential.join(', ')}`)
  const advanced = rows.filter((row) => !usual.includes(row))
  return [table(columns, usual), 'Most services do not need the advanced options:', table(columns, advanced)].join(
    '\n\n',
  )
}

/** The type of an option. A long type is replaced by its kind. */
function typeOf({ type }: Declared): string {
  if (type === '') return 'function'
  if (type.length <= maxTypeLength) return code(type)
  if (type.endsWith('[]')) return 'array'
  return type.startsWith('(') ? 'function' : 'object'
}

/** The methods and fields of an object that a service gets. */
export function writeMethods(types: readonly string[], { page, declarations }: Context): string {
  const [type = ''] = types
  const members = membersOf(types, declarations)
  const isError = members.some(({ name }) => name === 'stack')
  const own = members.filter(({ name }) => !isError || !ofErrors.has(name))
  const rows = own.map((one) => [code(one.usage), cell(docOf(one, type), page)])
  return table([code(type), ''], rows)
}

/** The fields that a command prints with `--json`, as far as a doc comment explains them. */
export function writeFields([type = '']: readonly string[], { page, declarations }: Context): string {
  const explained = (fields: readonly Field[], path: string): readonly (readonly string[])[] =>
    fields.flatMap((field) => [
      ...(field.doc === '' ? [] : [[code(path + field.name), cell(field.doc, page)]]),
      ...(field.isList ? explained(fieldsOfItems(field), `${path}${field.name}[].`) : []),
    ])
  return table([code(type), ''], explained(declarations.fieldsOf(indexOf('cli'), type), ''))
}

/** The fields of a list's items. Names are strings with a brand, whose methods are no fields. */
function fieldsOfItems(list: Field): readonly Field[] {
  const fields = list.fields()
  return fields.some(({ name }) => name === 'charAt') ? [] : fields
}

function indexOf(name: string): string {
  return `packages/${name}/src/index.ts`
}

function membersOf(types: readonly string[], declarations: Declarations): readonly Declared[] {
  const members = types.flatMap((type) => {
    const home = packages.map(indexOf).find((path) => declarations.exportsOf(path).some(({ name }) => name === type))
    if (home === undefined) throw new Error(`no package exports ${type}`)
    return declarations.membersOf(home, type)
  })
  return [...new Map(members.map((one) => [one.name, one])).values()]
}

function docOf({ name, doc }: Declared, home: string): string {
  if (doc === '') throw new Error(`${name} of ${home} has no doc comment`)
  return doc
}

/** Marks values and variables in the text behind `@default`, which editors show as code. */
function literals(text: string): string {
  return text.includes('`') ? text : text.replaceAll(/'[^']*'(?!\w)|\b(?:true|false|[A-Z]+_[A-Z_]+)\b/g, '`$&`')
}

/** A number as people read it, with the unit of bytes. */
function shown(name: string, value: unknown): string {
  const units = /bytes/i.test(name) ? ['KiB', 'MiB', 'GiB'] : []
  const power = units.findLastIndex((_, index) => Number(value) % 1024 ** (index + 1) === 0)
  return power < 0 ? Number(value).toLocaleString('en') : `${Number(value) / 1024 ** (power + 1)} ${units[power]}`
}

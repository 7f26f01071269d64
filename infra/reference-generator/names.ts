import { globSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { defaultSettings as participantDefaults } from 'verdict'
import type { Context } from './context.ts'
import type { Declarations, Declared } from './declarations.ts'
import { essentialOptions, omittedOptions } from './essentials.ts'
import { cell, code, summary, table } from './markdown.ts'
import { homeOf, indexOf } from './packages.ts'

const entries = fileURLToPath(new URL('../../packages/entries/src', import.meta.url))

/** Settings whose defaults are data. */
const defaults: Readonly<Record<string, object>> = {
  ParticipantSettings: participantDefaults,
}

const allOf = new Intl.ListFormat('en-GB')
const anyOf = new Intl.ListFormat('en-GB', { type: 'disjunction' })

/** What every error has. */
const ofErrors = new Set(['name', 'code', 'message', 'stack', 'cause'])

/** Members that only `tx.local` uses. */
const internalMembers = new Set(['RunningService.name', 'RunningService.accept'])

/** The options that `startService` has besides those of `ServiceOptions`, because their types depend on each other. */
const operationOptions = ['operations', 'refusals', 'schedules', 'outbox']

/** The values that some packages export, and that no page describes. Each of them must have a doc comment. */
export function writeNames(homes: readonly string[], { sections, declarations }: Context): string {
  const rows = homes.flatMap((home) => {
    const others = declarations.exportsOf(indexOf(home)).filter(({ name, isType }) => !isType && !sections.has(name))
    const unexplained = others.find(({ doc }) => doc === '')
    if (unexplained !== undefined) throw new Error(`${unexplained.name} of ${home} has no doc comment`)
    const names = others.map(({ name }) => code(name)).toSorted((a, b) => a.localeCompare(b, 'en'))
    return names.length === 0 ? [] : [[code(`verdict/${home}`), names.join(', ')]]
  })
  return table(['entry', 'names'], rows)
}

/** The entries of `verdict` that begin with a doc comment: services do not need them. */
export function writeEntries(_: readonly string[], { page }: Context): string {
  const names = globSync('**/*.ts', { cwd: entries }).map((path) => path.replaceAll('\\', '/').replace(/\.ts$/, ''))
  const rows = names.toSorted().flatMap((name) => {
    const [, doc] = /^\/\*\*(.*?)\*\//s.exec(readFileSync(`${entries}/${name}.ts`, 'utf8')) ?? []
    return doc === undefined ? [] : [[code(`verdict/${name}`), cell(doc.replaceAll(/^ \*/gm, ''), page)]]
  })
  return table(['entry', 'description'], rows)
}

/** The options of a function. Several types are given together. Only the essential ones are described in full. */
export function writeOptions(types: readonly string[], { page, declarations }: Context): string {
  const [type = ''] = types
  const members = membersOf(types, declarations).filter(({ name }) => !omittedOptions[type]?.includes(name))
  const essential = essentialOptions[type]
  if (essential === undefined) return optionTable(type, members, page, summary)
  const usual = members.filter(({ name }) => essential.includes(name))
  if (usual.length !== essential.length) throw new Error(`${type} lacks one of ${essential.join(', ')}`)
  const advanced = members.filter((one) => !usual.includes(one))
  const first = optionTable(type, usual, page, type in defaults ? summary : cell)
  if (advanced.length === 0) return first
  if (type in defaults) {
    // An editor shows what a setting means, but not a default that is data.
    const list = advanced.map((one) => `${code(one.name)} (${defaultOf(one, type)})`).join(', ')
    const others = 'The other settings rarely need a change, and their doc comments explain them.'
    return `${first}\n\n${others} Their defaults are: ${list}.`
  }
  const second = optionTable(type, advanced, page, summary)
  return [first, 'The further options are:', second].join('\n\n')
}

/** The required options come first. */
function optionTable(type: string, members: readonly Declared[], page: string, describe: typeof cell): string {
  const rows = members
    .toSorted((a, b) => Number(a.isOptional) - Number(b.isOptional))
    .map((one) => {
      const value = cell(literals(defaultOf(one, type)), page)
      const text = describe(docOf(one, type), page)
      return [code(one.name), value, text + otherValues(one, `${value} ${text}`)]
    })
  return table([code(type), 'default', ''], rows)
}

function defaultOf({ name, tags, isOptional }: Declared, type: string): string {
  const known = new Map<string, unknown>(Object.entries(defaults[type] ?? {}))
  const value = known.has(name) ? shown(name, known.get(name)) : tags.get('default')
  if (value === undefined && isOptional) throw new Error(`${type}.${name} has no @default`)
  return value ?? 'required'
}

/** A sentence with the words that an option accepts, unless its row already names all of them. */
function otherValues({ type }: Declared, row: string): string {
  const values = type.startsWith("'") ? type.split(' | ').filter((value) => /^'[a-z-]+'$/.test(value)) : []
  return values.every((value) => row.includes(value)) ? '' : ` It accepts ${anyOf.format(values.map(code))}.`
}

/** The methods and fields of an object that a service gets, without the methods that have their own sections. */
export function writeMethods(types: readonly string[], context: Context): string {
  const [type = ''] = types
  const rows = ownMembers(types, context).map((one) => [code(one.usage), summary(docOf(one, type), context.page)])
  return table([code(type), ''], rows)
}

/** The same as one sentence, for members whose names explain them. */
export function writeMembers(types: readonly string[], context: Context): string {
  const [type = ''] = types
  return `${code(type)} has ${allOf.format(ownMembers(types, context).map(({ usage }) => code(usage)))}.`
}

function ownMembers(types: readonly string[], { declarations, sections }: Context): readonly Declared[] {
  const [type = ''] = types
  const members = membersOf(types, declarations).filter(({ name }) => !internalMembers.has(`${type}.${name}`))
  const isError = members.some(({ name }) => name === 'stack')
  const hasSection = (name: string): boolean => types.some((one) => sections.has(`${one}.${name}`))
  return members.filter(({ name }) => !hasSection(name) && !(isError && ofErrors.has(name)))
}

function membersOf(types: readonly string[], declarations: Declarations): readonly Declared[] {
  const members = types.flatMap((type) => declarations.membersOf(indexOf(homeOf(type, declarations)), type))
  if (types.includes('ServiceOptions')) {
    const definition = membersOf(['ParticipantDefinition'], declarations)
    members.push(
      ...definition.filter(({ name }) => operationOptions.includes(name)).map((one) => ({ ...one, isOptional: true })),
    )
  }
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

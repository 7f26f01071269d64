import { z } from 'zod'
import { found } from '../../packages/protocol/src/messages/look.ts'
import { message } from '../../packages/protocol/src/messages/message.ts'
import { inDoubt } from '../../packages/protocol/src/messages/status.ts'
import { branchOperations, digest, list, listOrNone } from '../../packages/protocol/src/model/branch-list.ts'
import {
  actor,
  decidedBranches,
  hazardKind,
  hazards,
  knownStore,
  note,
  rememberedStore,
  reportedHazard,
} from '../../packages/protocol/src/model/decision-record.ts'
import { epoch, id } from '../../packages/protocol/src/model/id.ts'
import { group, instance, nonce, owner, participant, replica, token } from '../../packages/protocol/src/model/names.ts'
import { outcome } from '../../packages/protocol/src/model/outcome.ts'
import { branchResults, payload } from '../../packages/protocol/src/model/payload.ts'
import { reason } from '../../packages/protocol/src/model/reason.ts'
import { clockMs, durationMs, requestNumber } from '../../packages/protocol/src/model/schema.ts'
import { trace } from '../../packages/protocol/src/model/trace.ts'
import { vote } from '../../packages/protocol/src/model/vote.ts'
import type { Declarations, Field } from './declarations.ts'
import { code } from './markdown.ts'

type Schema = z.core.$ZodType

interface Row {
  readonly field: string
  readonly form: string
  /** The kinds of a union that have it, if not all. */
  readonly of?: readonly string[]
}

/** What a value has to be; `inner` are the fields inside it, by their paths from there. */
interface Form {
  readonly form: string
  readonly inner: readonly Row[]
}

const messages = 'packages/protocol/src/messages/message.ts'

/** Schemas that several messages use, and that are described once, by the module that has them. */
const shared: Readonly<Record<string, Readonly<Record<string, Schema>>>> = {
  'model/id': { id, epoch },
  'model/names': { group, owner, participant, replica, instance, token, nonce },
  'model/branch-list': { digest, list, branchOperations },
  'model/outcome': { outcome },
  'model/payload': { payload, branchResults },
  'model/schema': { clockMs, durationMs, requestNumber },
  'model/decision-record': {
    note,
    hazardKind,
    reportedHazard,
    decidedBranches,
    hazards,
    actor,
    knownStore,
    rememberedStore,
  },
  'model/vote': { vote },
  'model/reason': { reason },
  'model/trace': { trace },
  'messages/look': { found },
  'messages/status': { inDoubt },
}
const names = new Map(
  Object.values(shared).flatMap((schemas) => Object.entries(schemas).map(([name, schema]) => [schema, name])),
)

/** Names for the limits that many fields have. */
const shortForms: ReadonlyMap<string, string> = new Map([
  ['`true` or `false`', 'boolean'],
  ['whole number from 0 on', 'natural'],
  ['whole number from 1 on', 'positive'],
  ['whole number from 1 to 1024', 'smallNumber'],
  ['whole number from 1 to 255', 'format'],
  ['whole number from 0 to 100000000', 'count'],
  ['key, as lock/stock', 'place'],
  ['text of 0 to 128 characters', 'lockText'],
  ['text of 1 to 64 characters', 'shortText'],
  ['text of 1 to 1000 characters', 'longText'],
  ['whole number from 0 to 1200000', 'budgetMs'],
  ['1 to 65536 bytes, or up to 524288 bytes of HTTP', 'body'],
])

/** The text of wire-messages.json: every message, and the types that several messages use. */
export function writeWireMessages(declarations: Declarations): string {
  const declared = declarations.messagesOf(messages, 'Message')
  const ofMessages = optionsOf(message).map((schema) => {
    const [name = ''] = wordsIn(schema, 'type')
    const field = declared.get(name)
    if (field === undefined) throw new Error(`the message ${name} has no declaration`)
    return [name, describe(schema, field)] as const
  })
  const ofShortForms = [...shortForms].map(([type, name]) => [name, { type }] as const)
  const ofShared = Object.entries(shared).flatMap(([module, schemas]) =>
    Object.entries(schemas).map(
      ([name, schema]) =>
        [name, describe(schema, declarations.schemaOf(`packages/protocol/src/${module}.ts`, name))] as const,
    ),
  )
  const data = {
    about: 'Written by `npm run reference`. internals/wire.md explains the notation.',
    messages: Object.fromEntries(ofMessages),
    types: Object.fromEntries([...ofShortForms, ...ofShared]),
  }
  // Each field gets one line, so that a search or a diff shows it whole.
  const text = JSON.stringify(data, undefined, 2).replaceAll(/\{\n +"path"[\s\S]*?\n +\}/g, (field) =>
    field.replaceAll(/\n +/g, ' '),
  )
  return `${text}\n`
}

/** The entry of a message or a type. */
function describe(schema: Schema, root: Field): object {
  const { form, inner } = read(schema)
  const fields = inner.map((row) => {
    const path = row.field.replace(/^(\[\])?\./, '')
    const steps = path.split('.').map((part) => part.replace(/\W+$/, ''))
    return { path, type: row.form, meaning: meaningOf(find(root, steps, row.of), row.form) }
  })
  return { type: form, meaning: meaningOf(root, form), ...(fields.length > 0 && { fields }) }
}

/** The declaration of a field, by its path. In a union, it comes from a member that has the field. */
function find(root: Field, path: readonly string[], of: readonly string[] = []): Field {
  let found = root
  for (const name of path) {
    const all = found.fields().filter((one) => one.name === name)
    const fitting = all.filter(({ kind }) => kind === undefined || of.length === 0 || of.includes(kind))
    const [first] = [...fitting.filter(({ doc }) => doc !== ''), ...fitting, ...all]
    if (first === undefined) throw new Error(`${root.name} has no ${path.join('.')}`)
    // What the members of a union are stands above them, and not above their kinds.
    found = name === 'kind' && first.members.size === 0 ? { ...first, members: found.members } : first
  }
  return found
}

/** What a field is, and what each of the words that it may have means. */
function meaningOf({ doc, members }: Field, form: string): string | undefined {
  const words = form.startsWith('`') ? [...members] : []
  const meanings = words.map(([word, about]) => (about.startsWith(code(word)) ? about : `${code(word)}: ${about}`))
  return [doc, ...meanings].join(' ').replaceAll(/\s+/g, ' ').trim() || undefined
}

const map = 'map'

function within(path: string, rows: readonly Row[]): readonly Row[] {
  return rows.map((row) => ({ ...row, field: path + row.field }))
}

function read(schema: Schema): Form {
  if (schema instanceof z.ZodObject)
    return { form: map, inner: Object.entries<Schema>(schema.shape).flatMap(readField) }
  if (schema instanceof z.ZodDiscriminatedUnion) return { form: map, inner: readKinds(optionsOf(schema)) }
  if (schema instanceof z.ZodUnion)
    return simply(
      optionsOf(schema)
        .map((option) => inOneCell(refer(option)))
        .join(', or '),
    )
  if (schema instanceof z.ZodLiteral || schema instanceof z.ZodEnum) return simply(oneOf(wordsOf(schema)))
  if (schema instanceof z.ZodBoolean) return simply('`true` or `false`')
  if (schema instanceof z.ZodNumber && schema.isInt)
    return simply(`whole number from ${schema.minValue} to ${schema.maxValue}`)
  if (schema instanceof z.ZodPipe) {
    const { form, inner } = read(schema.def.in)
    if (!(schema.def.out instanceof z.ZodArray)) return { form, inner }
    const item = refer(schema.def.out.element)
    return item.inner.length > 0 ? { form, inner: within('[]', item.inner) } : simply(`${form}, each ${item.form}`)
  }
  // The schema's error for any other value.
  const { error } = z.safeParse(schema, undefined)
  const expected = error?.issues[0]?.message ?? ''
  if (!expected.startsWith('expected ')) throw new Error(`a schema does not say what it expects: ${expected}`)
  return simply(expected.replace(/^expected (an? )?/, '').replace(/ to 9007199254740991$/, ' on'))
}

/** A form together with its fields, for a member of a union that has no `kind`. */
function inOneCell({ form, inner }: Form): string {
  const fields = inner.map((row) => `${code(row.field.slice(1))} (${row.form})`)
  return fields.length === 0 ? form : `${form} with ${fields.join(', ')}`
}

function simply(form: string): Form {
  return { form, inner: [] }
}

/** A schema as a field has it: by its name, if it has one. */
function refer(schema: Schema): Form {
  const name = names.get(schema === listOrNone ? list : schema)
  if (name === undefined) {
    const own = read(schema)
    const short = shortForms.get(own.form)
    return short === undefined ? own : simply(`<${short}>`)
  }
  return simply(`<${name}>`)
}

function readField([key, schema]: [string, Schema]): readonly Row[] {
  if (key === 'type') return []
  const isOptional = schema instanceof z.ZodExactOptional
  const { form, inner } = refer(isOptional ? schema.def.innerType : schema)
  return [{ field: `.${key}${isOptional ? '?' : ''}`, form }, ...within(`.${key}`, inner)]
}

/** One row for each field that some kinds have, and says which. */
function readKinds(options: readonly Schema[]): readonly Row[] {
  const kinds = options.flatMap((option) => wordsIn(option, 'kind'))
  const rows = new Map<string, Row & { readonly of: string[] }>()
  for (const option of options) {
    for (const row of read(option).inner) {
      const key = row.field + row.form
      const known = rows.get(key) ?? { ...row, of: [] }
      rows.set(key, known)
      known.of.push(...wordsIn(option, 'kind'))
    }
  }
  const others = [...rows.values()].filter(({ field }) => field !== '.kind')
  return [
    { field: '.kind', form: oneOf(kinds) },
    ...others.map(({ field, form, of }) =>
      of.length === kinds.length ? { field, form } : { field, form: `${form}; of ${oneOf(of)}`, of },
    ),
  ]
}

function optionsOf(schema: Schema): readonly Schema[] {
  return schema instanceof z.ZodUnion ? schema.options : []
}

/** What tells the maps of a union apart. */
function wordsIn(schema: Schema, key: 'type' | 'kind'): readonly string[] {
  return schema instanceof z.ZodObject ? wordsOf(schema.shape[key]) : []
}

function wordsOf(schema: unknown): readonly string[] {
  if (schema instanceof z.ZodLiteral) return [...schema.values].map(String)
  return schema instanceof z.ZodEnum ? schema.options.map(String) : []
}

function oneOf(words: readonly string[]): string {
  return words.map((word) => `\`${word}\``).join(', ')
}

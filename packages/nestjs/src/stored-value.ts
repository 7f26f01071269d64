// The client stores an instance as its fields. But interceptors and GraphQL go on working with a handler's value after
// the commit, and use its class. So the places and names of the classes are stored beside the value.
import { hash } from 'node:crypto'
import { basename } from 'node:path'
import { decodeStoredValue, encodeStoredValue } from '@verdict/client/internal'

/** Classes that are created for each request would add entries without end. */
const maxRemembered = 1_000

/** The names of the fields that lead to a part of a value. */
export type Path = readonly string[]

/** A value with all that its replay needs. It is stored, so it must never change. */
export interface StoredValue {
  readonly value: unknown
  /** The origin tells classes with one name apart. It is a registry, a file, or a hash of the class's source. */
  readonly classes?: readonly (readonly [Path, name: string, origin: string])[]
  /** Further fields, such as the results of getters. Each may lie inside an earlier one. */
  readonly fields?: readonly (readonly [Path, StoredValue])[]
}

interface Class {
  readonly name: string
  readonly prototype: object
}

/** Where `@nestjs/graphql` and TypeORM list their classes. A class that is missing there only counts as unlisted. */
interface Registries {
  readonly GqlTypeMetadataStorage?: { getObjectTypesMetadata?(): readonly { readonly target: unknown }[] }
  readonly typeormMetadataArgsStorage?: { readonly tables?: readonly { readonly target: unknown }[] }
}

/** Begins the origin of a class that nothing lists. Only a process that has stored such a class can find it. */
const unlisted = 'source '

const origins = new WeakMap<Class, string>()
const remembered = new Map<string, Class>()

export function storeValue(value: unknown): StoredValue {
  const classes: [Path, string, string][] = []
  const parents = new Set<object>()
  function visit(part: unknown, path: Path): void {
    // An object with `toJSON` may be stored as its JSON, which has other fields.
    if (!isRecordOrArray(part) || 'toJSON' in part || parents.has(part)) return
    const type = classOf(part)
    if (type !== undefined) classes.push([path, type.name, origins.getOrInsertComputed(type, originOf)])
    parents.add(part)
    for (const [name, inner] of Object.entries(part)) visit(inner, [...path, name])
    parents.delete(part)
  }
  visit(value, [])
  return { value, classes }
}

/** Completes a value that the client has decoded. An instance whose class cannot be found keeps only its fields. */
export function restoreValue({ value, classes = [], fields = [] }: StoredValue): unknown {
  for (const [path, name, origin] of classes) {
    const type = remembered.get(`${name} ${origin}`) ?? findClass(name, origin)
    if (type !== undefined) Object.setPrototypeOf(partAt(value, path), type.prototype)
  }
  for (const [path, field] of fields) setField(partAt(value, path.slice(0, -1)), path.at(-1) ?? '', restoreValue(field))
  return value
}

/** Returns the replay of a value in a process that has never stored its classes. */
export function replayElsewhere(stored: StoredValue): unknown {
  const classes = stored.classes?.filter(([, , origin]) => !origin.startsWith(unlisted)) ?? []
  return restoreValue({ value: decodeStoredValue(encodeStoredValue(stored.value)), classes })
}

/**
 * A new field is not enumerable, like the getter that it replaces, so that a serializer shows no more than at first.
 */
export function setField(target: object, name: string, value: unknown): void {
  Object.defineProperty(target, name, { value, writable: true, configurable: true })
}

function partAt(value: unknown, path: Path): object {
  const partOf = (part: object, name: string): object =>
    Object(Object.getOwnPropertyDescriptor(part instanceof Set ? [...part] : part, name)?.value)
  return path.reduce(partOf, Object(value))
}

/** Built-in objects such as a `Map` are stored in their own way. */
function isRecordOrArray(part: unknown): part is object {
  return Array.isArray(part) || Object.prototype.toString.call(part) === '[object Object]'
}

/** A test runner may have its own `Object`, so a plain object is one whose prototype has no prototype. */
function classOf(part: object): Class | undefined {
  const prototype: object | null = Object.getPrototypeOf(part)
  if (Array.isArray(part) || prototype === null || Object.getPrototypeOf(prototype) === null) return undefined
  return prototype.constructor?.prototype === prototype ? prototype.constructor : undefined
}

function originOf(type: Class): string {
  const listed = listClasses(type.name).find(([origin, one]) => one === type && findClass(type.name, origin) === type)
  if (listed !== undefined) return listed[0]
  // Two classes with one name and one source differ in their base classes at most.
  const origin = unlisted + hash('sha256', sourceOf(type)).slice(0, 16)
  if (remembered.size < maxRemembered) remembered.getOrInsert(`${type.name} ${origin}`, type)
  return origin
}

function sourceOf(type: unknown): string {
  return typeof type === 'function'
    ? Function.prototype.toString.call(type) + sourceOf(Object.getPrototypeOf(type))
    : ''
}

/** Returns undefined unless the name is unique in its origin. */
function findClass(name: string, origin: string): Class | undefined {
  if (origin.startsWith(unlisted)) return undefined
  const [type, other] = new Set(listClasses(name).flatMap(([from, one]) => (from === origin ? [one] : [])))
  if (type === undefined || other !== undefined) return undefined
  if (remembered.size < maxRemembered) remembered.set(`${name} ${origin}`, type)
  return type
}

/** The classes with this name that every process of the application can find. Node does not list its ES modules. */
function listClasses(name: string): readonly (readonly [origin: string, Class])[] {
  const { GqlTypeMetadataStorage: graphQl, typeormMetadataArgsStorage: typeOrm } = globalThis as Registries
  // Bundlers rewrite an imported `createRequire`.
  const modules = Object.entries(process.getBuiltinModule('module').createRequire(process.execPath).cache ?? {})
  const candidates: (readonly [string, unknown])[] = [
    ...(graphQl?.getObjectTypesMetadata?.() ?? []).map(({ target }) => ['graphql', target] as const),
    ...(typeOrm?.tables ?? []).map(({ target }) => ['typeorm', target] as const),
    ...modules
      .filter(([, module]) => Object.hasOwn(Object(module?.exports), name))
      .map(([path, module]) => [basename(path), module?.exports[name]] as const),
  ]
  return candidates.flatMap(([origin, one]) => (typeof one === 'function' && one.name === name ? [[origin, one]] : []))
}

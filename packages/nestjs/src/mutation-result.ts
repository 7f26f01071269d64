// GraphQL reads a mutation's value after the commit, and gives `null` for a field that is missing. So this file reads
// the selected fields in the transaction, from both the value and its replay, and stores what the replay lacks. The
// package `graphql` is optional, so only the objects in the request's `info` are used.
import { isDeepStrictEqual } from 'node:util'
import { isDate, isPromise } from 'node:util/types'
import type { ExecutionContext } from '@nestjs/common'
import type { Path } from './cycles.ts'
import { nameOf } from './request-key.ts'
import { replayElsewhere, type StoredValue, setField, storeGraph } from './stored-value.ts'

/** The members that are used here, of any kind of type. */
interface GraphQlType {
  readonly [Symbol.toStringTag]: string
  readonly name: string
  readonly ofType: GraphQlType
  getFields(): Readonly<Record<string, { readonly type: GraphQlType }>>
  serialize(value: unknown): unknown
  resolveType?(value: unknown, context: unknown, info: Info, type: GraphQlType): unknown
  isTypeOf?(value: unknown, context: unknown, info: Info): unknown
}

/** A field or a fragment in the text of a request. */
interface Selection {
  readonly kind: string
  readonly name?: { readonly value: string }
  readonly selectionSet?: { readonly selections: readonly Selection[] }
}

interface Info {
  readonly returnType: GraphQlType
  readonly fieldNodes: readonly Selection[]
  readonly fragments: Readonly<Record<string, Selection>>
  readonly schema: { getPossibleTypes(type: GraphQlType): readonly GraphQlType[] }
}

/** A part of the handler's value, and the same part of its replay. */
interface Pair {
  readonly original: unknown
  readonly replay: unknown
  readonly path: Path
}

const failed = Symbol('failed')

/** @throws if a repeat of the mutation would get another response */
export async function storeMutation(value: unknown, context: ExecutionContext): Promise<StoredValue> {
  const { returnType, fieldNodes }: Info = context.getArgByIndex(3)
  const comparison = new Comparison(context)
  const pair = { original: value, replay: replayElsewhere(storeGraph(value)), path: [] }
  await comparison.compare(pair, returnType, fieldNodes)
  // A getter may have added to the value, as a lazy relation does.
  return { ...storeGraph(value), fields: comparison.fields }
}

class Comparison {
  readonly fields: [Path, StoredValue][] = []
  readonly #context: ExecutionContext
  readonly #info: Info

  constructor(context: ExecutionContext) {
    this.#context = context
    this.#info = context.getArgByIndex(3)
  }

  async compare(pair: Pair, type: GraphQlType, selections: readonly Selection[]): Promise<void> {
    const { original, replay, path } = pair
    if (original === null || original === undefined) return
    if (Error.isError(original)) throw this.#refusal(path, 'is an error', 'Throw it instead.')
    switch (type[Symbol.toStringTag]) {
      case 'GraphQLNonNull':
        return await this.compare(pair, type.ofType, selections)
      case 'GraphQLList': {
        const copies = Array.from(Object(replay))
        for (const [index, item] of Array.from(Object(original)).entries()) {
          if (isPromise(item)) throw this.#refusal(path, 'has promises', 'Await them.')
          const items = { original: item, replay: copies[index], path: [...path, `${index}`] }
          await this.compare(items, type.ofType, selections)
        }
        return
      }
      case 'GraphQLScalarType':
      case 'GraphQLEnumType': {
        const [first, repeated] = [original, replay].map((one) => attempt(() => JSON.stringify(type.serialize(one))))
        if (first === failed || isDeepStrictEqual(first, repeated)) return
        throw this.#refusal(path, `is an object that the scalar ${type.name} cannot read after it was stored`)
      }
      default:
        return await this.#compareObject(pair, await this.#typeOfBoth(pair, type), selections)
    }
  }

  async #compareObject(pair: Pair, type: GraphQlType | undefined, selections: readonly Selection[]): Promise<void> {
    const original: object = Object(pair.original)
    const replay: object = Object(pair.replay)
    const selected = Map.groupBy(this.#fieldsIn(selections), ({ name }) => name?.value)
    // The fields of an object with `toJSON` are stored as that method shows them.
    const isJson = 'toJSON' in original
    for (const [name, field] of Object.entries(type?.getFields() ?? {})) {
      const nodes = selected.get(name)
      if (nodes === undefined) continue
      const path = [...pair.path, name]
      const read = attempt(() => Reflect.get(original, name))
      if (typeof read === 'function' && !(name in replay))
        throw this.#refusal(path, 'is a method, which a repeat lacks')
      const value = isPromise(read) ? await read.catch(() => failed) : read
      // A replay that has its class calls the method or loads the lazy relation again.
      const isInherited = name in replay && !Object.hasOwn(replay, name)
      if (value === failed || typeof value === 'function' || (isPromise(read) && isInherited)) continue
      const isStored = Object.hasOwn(replay, name) ? !isJson && !isPromise(read) : value === undefined
      const copy = isStored ? attempt(() => Reflect.get(replay, name)) : this.#store(pair, name, value)
      await this.compare({ original: value, replay: copy, path }, field.type, nodes)
    }
    // A field resolver, a renamed field or the selection of a repeat may use any other getter.
    for (const name of isJson ? [] : gettersOf(original).filter((one) => !(one in replay))) {
      const value = attempt(() => Reflect.get(original, name))
      if (isPromise(value)) await value.catch(() => undefined)
      else if (value !== failed && (Object(value) !== value || isDate(value))) this.#store(pair, name, value)
    }
  }

  /** Adds a field to the replay, and returns its copy. */
  #store({ replay, path }: Pair, name: string, value: unknown): unknown {
    if (Object(replay) !== replay) throw this.#refusal(path, 'is stored as its JSON, which has no fields')
    const stored = storeGraph(value)
    const copy = replayElsewhere(stored)
    this.fields.push([[...path, name], stored])
    setField(Object(replay), name, copy)
    return copy
  }

  /** Returns the object type of a value, or undefined if GraphQL will not find one either. */
  async #typeOfBoth(pair: Pair, type: GraphQlType): Promise<GraphQlType | undefined> {
    const first = await this.#typeOf(pair.original, type)
    if (first === undefined || first === (await this.#typeOf(pair.replay, type))) return first
    this.#store(pair, '__typename', first.name)
    if (first === (await this.#typeOf(pair.replay, type))) return first
    throw this.#refusal(pair.path, `is recognised as ${first.name} only by its class, which a repeat lacks`)
  }

  /** Follows the rules by which GraphQL finds the type of a value. */
  async #typeOf(value: unknown, type: GraphQlType): Promise<GraphQlType | undefined> {
    const args = [value, this.#context.getArgByIndex(2), this.#info] as const
    const isAbstract = type[Symbol.toStringTag] !== 'GraphQLObjectType'
    const types = isAbstract ? this.#info.schema.getPossibleTypes(type) : [type]
    try {
      let name: unknown = type.name
      if (isAbstract) name = type.resolveType ? await type.resolveType(...args, type) : Object(value).__typename
      for (const one of types) {
        const isNamed = one.name === name
        if ((isNamed || (name === undefined && !type.resolveType)) && ((await one.isTypeOf?.(...args)) ?? isNamed))
          return one
      }
    } catch {
      // GraphQL reports this error itself, if it is that of the original.
    }
    return undefined
  }

  /** The fields below these selections, including those of all fragments. */
  #fieldsIn(selections: readonly Selection[]): readonly Selection[] {
    const all = new Set(selections.flatMap(({ selectionSet }) => selectionSet?.selections ?? []))
    for (const one of all) {
      const fragment = one.kind === 'FragmentSpread' ? this.#info.fragments[one.name?.value ?? ''] : one
      if (one.kind !== 'Field') for (const inner of fragment?.selectionSet?.selections ?? []) all.add(inner)
    }
    return [...all].filter(({ kind }) => kind === 'Field')
  }

  #refusal(path: Path, problem: string, remedy = 'Return plain data there.'): Error {
    const part = ['value', ...path].join('.')
    return new Error(
      `${nameOf(this.#context)} cannot be repeated with its idempotency key, because its ${part} ${problem}. ${remedy}`,
    )
  }
}

function gettersOf(value: object | null): readonly string[] {
  if (value === null || Object.getPrototypeOf(value) === null) return []
  const own = Object.entries(Object.getOwnPropertyDescriptors(value)).filter(([, member]) => 'get' in member)
  return [...new Set([...own.map(([name]) => name), ...gettersOf(Object.getPrototypeOf(value))])]
}

function attempt(read: () => unknown): unknown {
  try {
    return read()
  } catch {
    return failed
  }
}

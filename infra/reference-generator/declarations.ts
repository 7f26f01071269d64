import { fileURLToPath } from 'node:url'
import {
  API,
  type Checker,
  type Symbol as CompilerSymbol,
  SignatureKind,
  SymbolFlags,
  type Type,
} from 'typescript/sync'

/** An exported name, or a member of a type. */
export interface Declared {
  readonly name: string
  /** As a program writes it: `connect(options)`. */
  readonly usage: string
  /** The type of a field. */
  readonly type: string
  readonly isOptional: boolean
  /** Gone once the program runs. */
  readonly isType: boolean
  readonly doc: string
  readonly tags: ReadonlyMap<string, string>
}

/** A field of a message, as its type and doc comments have it. */
export interface Field {
  readonly name: string
  readonly doc: string
  /** Of a field in a union: by the `kind` of its member. */
  readonly kind: string | undefined
  /** What doc comments say of the members of a union, by their `kind` or value. */
  readonly members: ReadonlyMap<string, string>
  readonly isList: boolean
  /** The fields inside it, or inside the items of a list. */
  readonly fields: () => readonly Field[]
}

/** What the packages declare, with doc comments, as the compiler reads them. */
export class Declarations implements Disposable {
  readonly #api = new API({ cwd: fileURLToPath(new URL('../..', import.meta.url)) })
  readonly #project = this.#api.createSnapshot({ openProjects: ['tsconfig.packages.json'] }).getProjects()[0]
  readonly #exports = new Map<string, ReadonlyMap<string, CompilerSymbol>>();

  [Symbol.dispose](): void {
    this.#api.close()
  }

  /** What a module exports. */
  exportsOf(path: string): readonly Declared[] {
    return [...this.#symbolsOf(path).values()].map((symbol) => this.#declared(symbol))
  }

  /** The names that `exportsOf` describes. */
  namesOf(path: string): readonly string[] {
    return [...this.#symbolsOf(path).keys()]
  }

  /** A function that a module exports, or a method of a type or class that it exports. */
  functionOf(path: string, name: string, method?: string): Declared {
    const exported = this.#symbolOf(path, name)
    return this.#declared(method === undefined ? exported : this.#methodOf(exported, method))
  }

  /** The members of an object that a module exports. The type of each is its value. */
  valuesOf(path: string, name: string): readonly Declared[] {
    const type = this.#checker.getTypeOfSymbol(this.#symbolOf(path, name))
    if (type === undefined) throw new Error(`${name} of ${path} is no value`)
    return this.#checker.getPropertiesOfType(type).map((property) => this.#declared(property))
  }

  /**
   * Fields and methods of a type or class that a module exports, those that only some members of a union have included.
   */
  membersOf(path: string, name: string): readonly Declared[] {
    const type = this.#checker.getDeclaredTypeOfSymbol(this.#symbolOf(path, name))
    const members = new Map<string, Declared>()
    for (const one of type.isUnionType() ? type.getTypes() : [type]) {
      for (const property of this.#checker.getPropertiesOfType(one)) {
        const member = this.#declared(property)
        if (/^[a-z]/.test(member.name) && !members.get(member.name)?.doc) members.set(member.name, member)
      }
    }
    return [...members.values()]
  }

  /** The type that a schema is for, which a module exports: `const call: z.ZodType<Call>`. */
  schemaOf(path: string, name: string): Field {
    const symbol = this.#symbolOf(path, name)
    const schema = this.#checker.getTypeOfSymbol(symbol)
    const [type] = schema?.isTypeReference()
      ? this.#checker.getTypeArguments(schema)
      : (schema?.getAliasTypeArguments() ?? [])
    if (type === undefined) throw new Error(`${name} of ${path} is no schema`)
    const field = this.#field(symbol, type, undefined)
    return { ...field, doc: field.doc || this.#docOf(type) }
  }

  /** The members of a union that a module exports, by their `type`. */
  messagesOf(path: string, name: string): ReadonlyMap<string, Field> {
    const messages = this.#membersOf(this.#checker.getDeclaredTypeOfSymbol(this.#symbolOf(path, name)))
    return new Map(
      messages.flatMap((type) => {
        const symbol = type.getSymbol()
        const word = this.#wordOf(type, 'type')
        return symbol === undefined || word === undefined ? [] : [[word, this.#field(symbol, type, undefined)]]
      }),
    )
  }

  /** A static method, or else a method of the instances. */
  #methodOf(owner: CompilerSymbol, name: string): CompilerSymbol {
    const types = [this.#checker.getTypeOfSymbol(owner), this.#checker.getDeclaredTypeOfSymbol(owner)]
    const method = types.map((type) => type && this.#checker.getPropertyOfType(type, name)).find(Boolean)
    if (method === undefined) throw new Error(`${owner.name} has no method ${name}`)
    return method
  }

  #field(symbol: CompilerSymbol, type: Type, kind: string | undefined): Field {
    const { name, doc } = this.#declared(symbol)
    const inner = this.#itemOf(type)
    let fields: readonly Field[] | undefined
    const texts = [symbol, inner.getAliasSymbol(), ...this.#membersOf(inner).map((one) => one.getAliasSymbol())]
    return {
      name,
      doc,
      kind,
      isList: inner !== (this.#checker.getNonNullableType(type) ?? type),
      members: new Map(texts.flatMap((one) => (one === undefined ? [] : membersIn(this.#sourceOf(one))))),
      fields: () => {
        fields ??= this.#membersOf(inner).flatMap((member) => this.#fieldsOf(member))
        return fields
      },
    }
  }

  #docOf(type: Type): string {
    const symbol = type.getAliasSymbol() ?? type.getSymbol()
    return symbol === undefined ? '' : this.#checker.getDocumentationCommentOfSymbol(symbol)
  }

  #fieldsOf(type: Type): readonly Field[] {
    const kind = this.#wordOf(type, 'kind')
    return this.#checker.getPropertiesOfType(type).flatMap((symbol) => {
      const of = this.#checker.getTypeOfSymbol(symbol)
      return of === undefined ? [] : [this.#field(symbol, of, kind)]
    })
  }

  /** What a field of a type always has, as `'call'`. */
  #wordOf(type: Type, name: string): string | undefined {
    const property = this.#checker.getPropertyOfType(type, name)
    const word = property && this.#checker.getTypeOfSymbol(property)
    return word?.isStringLiteralType() ? String(word.value) : undefined
  }

  /** A type without `undefined`, and of a list that of its items. */
  #itemOf(type: Type): Type {
    const present = this.#checker.getNonNullableType(type) ?? type
    const parts = present.isIntersectionType() ? present.getTypes() : [present]
    const list = parts.find((one) => this.#checker.isArrayLikeType(one))
    const [item] = list?.isTypeReference() ? this.#checker.getTypeArguments(list) : []
    return item === undefined ? present : this.#itemOf(item)
  }

  /** The objects that a type allows, also as the items of lists. */
  #membersOf(type: Type): readonly Type[] {
    return (type.isUnionType() ? type.getTypes() : [type]).flatMap((one) => {
      const item = this.#itemOf(one)
      if (item !== one) return this.#membersOf(item)
      return one.isObjectType() || one.isIntersectionType() ? [one] : []
    })
  }

  #sourceOf(symbol: CompilerSymbol): string {
    return symbol.declarations[0]?.resolve()?.getText() ?? ''
  }

  get #checker(): Checker {
    if (this.#project === undefined) throw new Error('tsconfig.packages.json cannot be read')
    return this.#project.checker
  }

  #symbolOf(path: string, name: string): CompilerSymbol {
    const symbol = this.#symbolsOf(path).get(name)
    if (symbol === undefined) throw new Error(`${path} exports no ${name}`)
    return symbol
  }

  #symbolsOf(path: string): ReadonlyMap<string, CompilerSymbol> {
    const known = this.#exports.get(path)
    if (known !== undefined) return known
    const file = this.#project?.program.getSourceFile(path)
    const module = file && this.#checker.getSymbolAtLocation(file)
    if (module === undefined) throw new Error(`${path} is no module`)
    const symbols = new Map(
      this.#checker
        .getExportsOfModule(module)
        .map((one) => [one.name, (one.flags & SymbolFlags.Alias) === 0 ? one : this.#checker.getAliasedSymbol(one)]),
    )
    this.#exports.set(path, symbols)
    return symbols
  }

  #declared(symbol: CompilerSymbol): Declared {
    const { name, flags } = symbol
    const type = (flags & SymbolFlags.Value) === 0 ? undefined : this.#checker.getTypeOfSymbol(symbol)
    const isFunction = (flags & (SymbolFlags.Function | SymbolFlags.Method)) !== 0
    return {
      name,
      usage: type !== undefined && isFunction ? `${name}(${this.#parametersOf(type)})` : name,
      type: type === undefined || isFunction ? '' : this.#textOf(type),
      isType: type === undefined,
      isOptional: (flags & SymbolFlags.Optional) !== 0,
      doc: this.#checker.getDocumentationCommentOfSymbol(symbol),
      tags: new Map(this.#checker.getJsDocTagsOfSymbol(symbol).map(({ name, text }) => [name, text ?? ''])),
    }
  }

  #parametersOf(type: Type): string {
    const overloads = this.#checker.getSignaturesOfType(type, SignatureKind.Call).map((one) => one.getParameters())
    const [longest = []] = overloads.toSorted((a, b) => b.length - a.length)
    return longest.map((one) => this.#nameOf(one)).join(', ')
  }

  /** A parameter that is destructured has no name: the last word of its type stands for it. */
  #nameOf(parameter: CompilerSymbol): string {
    const type = parameter.name.startsWith('__') ? this.#checker.getTypeOfSymbol(parameter) : undefined
    const word = type && /[A-Z][a-z]+(?=<|$)/.exec(this.#checker.typeToString(type))?.[0]
    return type === undefined ? parameter.name : (word ?? 'options').toLowerCase()
  }

  /** The values of a type that has few, else its name. */
  #textOf(type: Type): string {
    const types = (type.isUnionType() ? type.getTypes() : [type]).filter(
      (one) => this.#checker.typeToString(one) !== 'undefined',
    )
    const isShort = types.every((one) => one.isStringLiteralType())
    const text = isShort
      ? types.map((one) => this.#checker.typeToString(one)).join(' | ')
      : this.#checker.typeToString(type)
    return text.replace(/ \| undefined$/, '').replaceAll('"', "'")
  }
}

/** What stands above the members of a union: above `| 'failing'`, or above an object whose `kind` is `'busy'`. */
function membersIn(source: string): [value: string, doc: string][] {
  const members = /\/\*\*((?:(?!\*\/)[\s\S])*)\*\/\s*\| (?:\(?\{\s*readonly kind: )?'([\w-]+)'/g
  return [...source.matchAll(members)].map(([, doc = '', value = '']) => [
    value,
    doc.replaceAll(/^\s*\* ?/gm, '').trim(),
  ])
}

import { z } from 'zod'

type Schema = z.core.$ZodType

/** Notes which fields, kinds and words of a schema some values have. */
export class SchemaCoverage {
  readonly #schema: Schema
  readonly #isCovered = new Map<string, boolean>()
  #covered = 0

  constructor(schema: Schema) {
    this.#schema = schema
  }

  /** Paths of what no value had, as far as values led there. */
  get missing(): readonly string[] {
    return [...this.#isCovered].filter(([, isCovered]) => !isCovered).map(([path]) => path)
  }

  /** Returns whether the value has something that no earlier one had. */
  add(value: unknown): boolean {
    const before = this.#covered
    this.#visit(this.#schema, value, '')
    return this.#covered > before
  }

  #visit(schema: Schema, value: unknown, path: string): void {
    if (schema instanceof z.ZodExactOptional) this.#visit(schema.def.innerType, value, path)
    else if (schema instanceof z.ZodPipe)
      this.#visit(Array.isArray(value) ? schema.def.out : schema.def.in, value, path)
    else if (schema instanceof z.ZodArray && Array.isArray(value))
      for (const item of value) this.#visit(schema.element, item, `${path}[]`)
    else if (schema instanceof z.ZodEnum)
      for (const word of schema.options) this.#note(`${path}: ${word}`, word === value)
    else if (schema instanceof z.ZodUnion) this.#visitOptions(schema.options, value, path)
    else if (schema instanceof z.ZodObject) this.#visitFields(schema.shape, value, path)
  }

  #visitOptions(options: readonly Schema[], value: unknown, path: string): void {
    for (const option of options) {
      const words = wordsOf(option)
      const optionPath = `${path}<${words?.join() ?? nameOf(option)}>`
      const { type, kind = type }: { readonly type?: unknown; readonly kind?: unknown } = Object(value)
      const isCovered = words?.includes(kind) ?? z.safeParse(option, value).success
      this.#note(optionPath, isCovered)
      if (isCovered) this.#visit(option, value, optionPath)
    }
  }

  #visitFields(shape: Readonly<Record<string, Schema>>, value: unknown, path: string): void {
    const fields = new Map(Object.entries(Object(value)))
    for (const [key, schema] of Object.entries(shape)) {
      this.#note(`${path}.${key}`, fields.has(key))
      if (fields.has(key)) this.#visit(schema, fields.get(key), `${path}.${key}`)
    }
  }

  #note(path: string, isCovered: boolean): void {
    const wasCovered = this.#isCovered.get(path) === true
    this.#isCovered.set(path, isCovered || wasCovered)
    if (isCovered && !wasCovered) this.#covered += 1
  }
}

/**
 * By which words of its field `kind` or `type` an option is distinguished from the others of its union; undefined where
 * it has none.
 */
function wordsOf(option: Schema): readonly unknown[] | undefined {
  if (!(option instanceof z.ZodObject)) return undefined
  const { type, kind = type } = option.shape
  return kind && [...(kind instanceof z.ZodEnum ? kind.options : kind.values)]
}

/** Names an option that has no such words: an object by its fields, and any other by its type. */
function nameOf(option: Schema): string {
  return option instanceof z.ZodObject ? Object.keys(option.shape).join() : option._zod.def.type
}

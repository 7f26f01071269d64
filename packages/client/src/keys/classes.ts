import { readFileSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** The maps in which class-transformer keeps `@Exclude()`, `@Expose()`, `@Transform()` and `@Type()`, by class. */
const ruleMaps = ['_excludeMetadatas', '_exposeMetadatas', '_transformMetadatas', '_typeMetadatas'] as const

/** Its `TransformationType.CLASS_TO_PLAIN`. */
const classToPlain = 1

interface Class {
  readonly name: string
  readonly prototype: object
}

/** The registry of class-transformer. Its decorators leave no trace on a class itself. */
type Registry = Readonly<Partial<Record<(typeof ruleMaps)[number], ReadonlyMap<unknown, unknown>>>> & {
  getExcludedProperties?(target: unknown, direction: number): readonly string[]
  getExposedProperties?(target: unknown, direction: number): readonly string[]
  getStrategy?(target: unknown): string
}

/** The prototypes of an object's classes. A test runner may have its own `Object`, so this drops the last prototype. */
export function prototypesOf(value: object): readonly object[] {
  const prototype: object | null = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null ? [] : [prototype, ...prototypesOf(prototype)]
}

/** Names an object's class for a message, without any of its data. */
export function describeClass(value: object): string {
  const name = prototypesOf(value)[0]?.constructor?.name
  return name ? `an instance of ${name}` : 'an object'
}

/** What this process shows of the decorators of class-transformer. */
export class SerializerRules {
  /** Whether any class may have rules that cannot be seen, because a bundle or a test runner hides its modules. */
  readonly areHidden: boolean
  readonly #registries: readonly Registry[]

  constructor() {
    // Bundlers rewrite an imported `createRequire`.
    const modules = process.getBuiltinModule('module').createRequire(process.execPath).cache ?? {}
    const paths = Object.keys(modules)
    this.#registries = paths
      .filter((path) => /class-transformer[\\/](cjs[\\/])?storage\.js$/.test(path))
      .map((path) => Object(modules[path]?.exports?.defaultMetadataStorage))
    const hasBundledMetadata = 'getMetadata' in Reflect && !paths.some((path) => path.includes('reflect-metadata'))
    const hasChanged = this.#registries.some((registry) => ruleMaps.some((map) => !registry[map]?.has))
    this.areHidden = hasBundledMetadata || hasChanged || (this.#registries.length === 0 && bundlesTransformer(paths))
  }

  /** Whether this class itself has rules. */
  has({ constructor: type }: object): boolean {
    return this.#registries.some((registry) => ruleMaps.some((map) => registry[map]?.has?.(type)))
  }

  /** The prototypes of the classes with this name that have rules. */
  named(name: string): readonly object[] {
    const classes = this.#registries.flatMap((one) => ruleMaps.flatMap((map) => [...(one[map]?.keys?.() ?? [])]))
    return [...new Set(classes as Class[])].filter((one) => one.name === name).map(({ prototype }) => prototype)
  }

  /** The fields of an instance that `@Exclude()` hides, on a field or on the class. */
  excludedIn(value: object): readonly string[] {
    const type = value.constructor
    return this.#registries.flatMap((registry) => {
      const exposed = registry.getExposedProperties?.(type, classToPlain) ?? []
      const unlisted = registry.getStrategy?.(type) === 'excludeAll' ? Object.keys(value) : []
      const excluded = registry.getExcludedProperties?.(type, classToPlain) ?? []
      return [...excluded, ...unlisted.filter((name) => !exposed.includes(name))]
    })
  }
}

/** Minifiers keep the names of properties. This pattern does not match its own text. */
const transformerCode = /\._excludeMetadatas\s*=/

const scannedFiles = new Map<string, boolean>()
let entry: readonly string[] | undefined

/** Whether a file of the application contains class-transformer. Each file is read once. */
function bundlesTransformer(loaded: readonly string[]): boolean {
  entry ??= orElse(entryFiles, [])
  const ownFiles = [...entry, ...loaded].filter((path) => /\.[cm]?js$/.test(path) && !path.includes('node_modules'))
  return ownFiles.some((path) =>
    scannedFiles.getOrInsertComputed(path, () => transformerCode.test(orElse(() => readFileSync(path, 'latin1'), ''))),
  )
}

/**
 * Node does not list the ES modules that it has loaded, so this returns the entry point and the chunks that it names.
 */
function entryFiles(): readonly string[] {
  const main = realpathSync(process.argv[1] ?? '')
  const chunks = readFileSync(main, 'latin1').match(/(?<=["'])\.{1,2}\/[^"'\n]+\.[cm]?js(?=["'])/g) ?? []
  return [main, ...chunks.map((path) => join(dirname(main), path))]
}

function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read()
  } catch {
    return fallback // the file is gone, or the process may not read it
  }
}

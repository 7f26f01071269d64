import { readFileSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** Where class-transformer keeps `@Exclude()`, `@Expose()` and `@Transform()`, by class. */
const ruleMaps = ['_excludeMetadatas', '_exposeMetadatas', '_transformMetadatas']

interface SerializerRules {
  /** The fields with `@Exclude()`, or undefined if any field may be hidden. */
  readonly excluded: readonly string[] | undefined
}

const knownRules = new WeakMap<object, SerializerRules | undefined>()

/** The prototypes of an object's classes. A test runner may have its own `Object`, so this drops the last prototype. */
export function prototypesOf(value: object): readonly object[] {
  const prototype: object | null = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null ? [] : [prototype, ...prototypesOf(prototype)]
}

/** Whether a class has methods or getters. */
export function hasMembers(prototype: object): boolean {
  return Reflect.ownKeys(prototype).some((name) => name !== 'constructor')
}

/** Names an object's class for a message, without any of its data. */
export function describeClass(value: object): string {
  const name = prototypesOf(value)[0]?.constructor?.name
  return name ? `an instance of ${name}` : 'an object'
}

/** Undefined if class-transformer has no rules for a class. Its decorators leave no trace on the class itself. */
export function serializerRulesOf(prototype: object): SerializerRules | undefined {
  if (!knownRules.has(prototype)) {
    // Bundlers rewrite an imported `createRequire`.
    const modules = Object.entries(process.getBuiltinModule('module').createRequire(process.execPath).cache ?? {})
    const storages = modules
      .filter(([path]) => /class-transformer[\\/](cjs[\\/])?storage\.js$/.test(path))
      .map(([, loaded]) => loaded?.exports?.defaultMetadataStorage)
    const hasRules = storages.some((one) => ruleMaps.some((map) => one?.[map]?.has?.(prototype.constructor) ?? true))
    // A bundle hides its modules, so any class of a bundle with decorators may have rules.
    const paths = modules.map(([path]) => path)
    const hasBundledMetadata = 'getMetadata' in Reflect && !paths.some((path) => path.includes('reflect-metadata'))
    const mayHaveRules = hasRules || hasBundledMetadata || (storages.length === 0 && bundlesTransformer(paths))
    const names: unknown[] = storages.flatMap((one) => [
      ...(one?._excludeMetadatas?.get?.(prototype.constructor)?.keys?.() ?? []),
    ])
    const excluded = hasRules && names.every((name) => typeof name === 'string') ? names : undefined
    knownRules.set(prototype, mayHaveRules ? { excluded } : undefined)
  }
  return knownRules.get(prototype)
}

/** Minifiers keep the names of properties. This pattern does not match its own text. */
const transformerCode = /\._excludeMetadatas\s*=/

const scannedFiles = new Map<string, boolean>()
let entry: readonly string[] | undefined

/** Whether a file of the application contains class-transformer. Each file is read once. */
function bundlesTransformer(loaded: readonly string[]): boolean {
  entry ??= orElse(entryFiles, [])
  const ownFiles = [...entry, ...loaded].filter((path) => /\.[cm]?js$/.test(path) && !path.includes('node_modules'))
  return ownFiles.some((path) => {
    if (!scannedFiles.has(path))
      scannedFiles.set(path, transformerCode.test(orElse(() => readFileSync(path, 'latin1'), '')))
    return scannedFiles.get(path)
  })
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

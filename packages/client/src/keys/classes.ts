/** Where class-transformer keeps `@Exclude()`, `@Expose()` and `@Transform()`, by class. */
const ruleMaps = ['_excludeMetadatas', '_exposeMetadatas', '_transformMetadatas']

const knownRules = new WeakMap<object, boolean>()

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

/** Whether class-transformer may have rules for a class. Its decorators leave no trace on the class itself. */
export function mayHaveSerializerRules(prototype: object): boolean {
  if (!knownRules.has(prototype)) {
    // Bundlers rewrite an imported `createRequire`.
    const modules = Object.entries(process.getBuiltinModule('module').createRequire(process.execPath).cache ?? {})
    const storages = modules
      .filter(([path]) => /class-transformer[\\/](cjs[\\/])?storage\.js$/.test(path))
      .map(([, loaded]) => loaded?.exports?.defaultMetadataStorage)
    const hasRules = storages.some((one) => ruleMaps.some((map) => one?.[map]?.has?.(prototype.constructor) ?? true))
    // A bundle hides its modules, so any class of a bundle with decorators may have rules.
    const isBundle = 'getMetadata' in Reflect && !modules.some(([path]) => path.includes('reflect-metadata'))
    knownRules.set(prototype, hasRules || isBundle)
  }
  return knownRules.get(prototype) === true
}

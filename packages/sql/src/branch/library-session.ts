const objectOf = Symbol('the library object of this session')

// All sessions share this getter. V8 allocates an accessor in the old generation, so a closure would take the whole
// transaction there.
const dbProperty: PropertyDescriptor & ThisType<{ readonly [objectOf]: () => unknown }> = {
  get() {
    return this[objectOf]()
  },
  enumerable: true,
  configurable: true,
}

/**
 * Returns the session of a branch, with the library's object as `db`. That object is created when an operation first
 * uses it, since that may cost more than a statement.
 */
export function withLibrary<Sql extends { readonly undoneCalls: number }>(
  sql: Sql,
  make: () => unknown,
): { readonly sql: Sql } {
  let created: { readonly db: unknown; readonly undoneCalls: number } | undefined
  const value = (): unknown => {
    // The object may have kept the changes of an undone call, and would save them later (rule C8).
    if (created?.undoneCalls !== sql.undoneCalls) created = { db: make(), undoneCalls: sql.undoneCalls }
    return created.db
  }
  const session = Object.defineProperty({ sql }, objectOf, { value, configurable: true })
  return Object.defineProperty(session, 'db', dbProperty)
}

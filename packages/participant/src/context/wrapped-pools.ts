// Tells `rehearse` which pools of this process have code of the service above their methods.
import { sharedValue } from '@verdict/protocol/internal'

/** The methods with which a pool of `pg` or `mysql2` runs a statement. */
export const statementMethods = ['query', 'execute'] as const

/** Tests may create pools without end, so only the latest are remembered. */
const maxPools = 100

const noted = sharedValue('pools of services', () => ({
  pools: [] as WeakRef<object>[],
  /** The methods that Verdict has given each pool. Empty if they were wrapped already. */
  methods: new WeakMap<object, readonly unknown[]>(),
}))

/** Runs `join`, which replaces methods of a database object, and remembers the object if it is a pool or Drizzle. */
export function notingPool<T>(database: unknown, join: () => T): T {
  const pool: object = Object(Object(database).$client ?? database)
  const isPool = 'query' in pool && ('totalCount' in pool || 'getConnection' in pool)
  if (!isPool || noted.methods.has(pool)) return join()
  const wasWrapped = statementMethods.some((name) => countDefinitions(pool, name) > 1)
  const joined = join()
  noted.methods.set(pool, wasWrapped ? [] : methodsOf(pool))
  noted.pools = [...noted.pools, new WeakRef(pool)].slice(-maxPools)
  return joined
}

/** The pools with a subclass or a wrapper, whether it was added before or after Verdict joined them. */
export function wrappedPools(): readonly object[] {
  return noted.pools
    .flatMap((reference) => reference.deref() ?? [])
    .filter((pool) => methodsOf(pool).some((method, index) => method !== noted.methods.get(pool)?.[index]))
}

function methodsOf(pool: object): readonly unknown[] {
  return statementMethods.map((name): unknown => Reflect.get(pool, name))
}

function countDefinitions(object: object | null, name: string): number {
  return object ? Number(Object.hasOwn(object, name)) + countDefinitions(Object.getPrototypeOf(object), name) : 0
}

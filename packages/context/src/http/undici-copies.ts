// A process can have several copies of undici: Node's own, the application's, and those of libraries such as the
// Elasticsearch client.
import { subscribe } from 'node:diagnostics_channel'
import { createRequire } from 'node:module'
import { runInThisContext } from 'node:vm'

/** The keys under which the versions of undici keep the global dispatcher. */
export const dispatcherKeys: readonly symbol[] = [1, 2].map((n) => Symbol.for(`undici.globalDispatcher.${n}`))

/**
 * Returns the object on which Node's `fetch` finds its dispatcher. In a sandbox such as Jest's, it is not `globalThis`.
 */
export function globalOfFetch(): object {
  const real: typeof globalThis = runInThisContext('globalThis')
  void real.Response // Node loads its own copy at the first use
  return real
}

/** The module that exports the base class of undici's dispatchers. */
const baseModule = /undici.*[\\/]dispatcher-base(\.js)?$/

/**
 * Calls `found` with the base prototype of the dispatchers of each installed copy that is loaded, now or later.
 * It does not find a copy inside a bundle, or one that Jest loads later.
 */
export function watchUndiciCopies(found: (prototype: unknown) => void): void {
  const { cache = {} }: Partial<NodeJS.Require> = Object(createRequire(process.execPath))
  for (const file of Object.keys(cache)) if (baseModule.test(file)) found(cache[file]?.exports?.prototype)
  subscribe('tracing:module.require:end', (message) => {
    const { parentFilename, id, result } = Object(message)
    if (baseModule.test(`${parentFilename}/${id}`)) found(result?.prototype)
  })
}

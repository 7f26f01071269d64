import type { EventEmitter } from 'node:events'
import { promisify } from 'node:util'
import { addActiveLayer, type Method } from './active-layers.ts'
import { activeLayerKinds, type Layer, layerKinds } from './programs.ts'

/** The statements of programs that use data. Others, such as BEGIN, depend on the library. */
const usesData = /\b(?:cell|note|invoice|audit|ledger|book|record)\b/

/** The layers that the code of a library can work with. It is empty if the library creates its pool itself. */
export function layersFor(library: string): readonly Layer[] {
  if (library === 'pg' || library === 'mysql2-callbacks') return layerKinds
  if (library === 'mysql2') return ['subclass', 'wrapper', 'listener', 'bound']
  return library === 'drizzle' || library === 'kysely' ? ['subclass', 'wrapper', 'listener'] : []
}

/**
 * Puts application code above the pools of a driver, before Verdict gets them.
 *
 * The layers record their calls, which must be the same in a branch as on a plain pool. Bound methods record nothing:
 * if they miss the branch, their statements are refused, or commit independently.
 */
export class PoolLayers {
  readonly #layers: readonly Layer[]
  readonly #isPostgres: boolean
  readonly #calls = new Map<string, number>()

  constructor(layers: readonly Layer[], isPostgres: boolean) {
    this.#layers = layers
    this.#isPostgres = isPostgres
  }

  has(layer: Layer): boolean {
    return this.#layers.includes(layer)
  }

  /** Changes a new pool of `pg`, or of `mysql2` with callbacks. Later layers lie above earlier ones of their kind. */
  addTo<Pool extends EventEmitter>(pool: Pool): Pool {
    const methods = ['query', this.#checkout]
    if (this.has('subclass')) this.#subclass(pool, methods)
    // These need a `query` that still accepts a callback.
    for (const layer of this.#layers.flatMap((name) => activeLayerKinds.filter((kind) => kind === name)))
      addActiveLayer(pool, layer, this.#isPostgres)
    for (const layer of this.#layers) {
      if (layer === 'wrapper') for (const name of methods) this.#wrap(layer, pool, name)
      if (layer === 'promisified')
        Reflect.set(pool, 'query', promisify(this.#recording(layer, 'query', Reflect.get(pool, 'query') as Method)))
      if (layer === 'listener')
        pool.on(this.#isPostgres ? 'connect' : 'connection', (client: object) => this.#wrap(layer, client, 'query'))
    }
    return pool
  }

  /**
   * The object on which the program calls `query` and takes clients: the pool itself, or one with the methods that the
   * pool has now.
   */
  entryTo<Pool extends object>(pool: Pool): Pool {
    if (!this.has('bound')) return pool
    const bound = ['query', this.#checkout].map((name) => [name, (Reflect.get(pool, name) as Method).bind(pool)])
    return Object.fromEntries(bound)
  }

  /** Returns a sorted description of the recorded calls, and forgets them. */
  takeCalls(): string[] {
    const calls = [...this.#calls].map(([call, count]) => `${call} ×${count}`)
    this.#calls.clear()
    return calls.sort()
  }

  get #checkout(): string {
    return this.#isPostgres ? 'connect' : 'getConnection'
  }

  #subclass(pool: object, methods: readonly string[]): void {
    const Parent = pool.constructor as new () => object
    class LayeredPool extends Parent {}
    for (const name of methods) {
      const inherited: Method = function (...call) {
        return Reflect.apply(Parent.prototype[name], this, call) // like `super`, this finds the method at each call
      }
      Reflect.set(LayeredPool.prototype, name, this.#recording('subclass', name, inherited))
    }
    Object.setPrototypeOf(pool, LayeredPool.prototype)
  }

  #wrap(layer: Layer, target: object, name: string): void {
    Reflect.set(target, name, this.#recording(layer, name, Reflect.get(target, name) as Method))
  }

  #recording(layer: Layer, name: string, method: Method): Method {
    const calls = this.#calls
    return function (...call) {
      const subject = name === 'query' ? textOf(call[0]) : name
      const key = `the ${layer} saw "${subject}"`
      if (name !== 'query' || usesData.test(subject)) calls.set(key, (calls.get(key) ?? 0) + 1)
      return Reflect.apply(method, this, call)
    }
  }
}

function textOf(query: unknown): string {
  if (typeof query === 'string') return query
  const { text, sql } = query as { readonly text?: string; readonly sql?: string }
  return text ?? sql ?? ''
}

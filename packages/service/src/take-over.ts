import type { Verdict } from '@verdict/client'
import { sharedValue } from '@verdict/protocol/internal'
import { defaultsFor } from '@verdict/runtime'
import type { AllOptions } from './options.ts'

/** The methods that a replaced client passes on once the new version has started. */
const waitingMethods = ['transaction', 'submit', 'snapshot', 'look', 'outcome', 'lock'] as const

/** The methods that it passes on at once, because they return no promise. */
const immediateMethods = ['newId', 'call', 'election', 'setting', 'service'] as const

/** The starts of one service in this process. */
interface Versions {
  readonly running: Set<ServiceVersion>
  latest: ServiceVersion
}

/** Tests run services of the same name in separate worlds. Outside tests, the world is `globalThis`. */
const byWorld = sharedValue('versions of services', () => new WeakMap<object, Map<string, Versions>>())

/** One start of a service, which a later start with `takeOver` replaces. */
export class ServiceVersion {
  readonly client: Verdict
  /** Resolves when the start has succeeded or failed. */
  started: Promise<unknown> = Promise.resolve()
  readonly #options: AllOptions
  readonly #stop: () => Promise<void>
  #versions: Versions | undefined
  #isReplaced = false

  constructor(options: AllOptions, client: Verdict, stop: () => Promise<void>) {
    this.client = client
    this.#options = options
    this.#stop = stop
    this.#guardElections()
  }

  /** Runs the start. With `takeOver` it first stops the earlier versions, including those that are still starting. */
  start(work: () => Promise<void>): Promise<void> {
    const { running } = this.#register()
    running.delete(this) // a framework may repeat a start that has failed
    const earlier = this.#options.takeOver ? [...running] : []
    running.add(this)
    const starting = Promise.allSettled(earlier.map((version) => version.replace())).then(work)
    this.started = starting.catch(() => undefined)
    return starting
  }

  /** Notes that the service has stopped, so there is nothing left to replace. */
  noteStopped(): void {
    this.#versions?.running.delete(this)
  }

  /** Stops this version. It is not private, because the caller may belong to another copy of this module. */
  async replace(): Promise<void> {
    this.#isReplaced = true
    if (this.#versions !== undefined) forwardCalls(this.client, this.#versions)
    await this.started
    await this.#stop()
  }

  #register(): Versions {
    const { world = globalThis, namespace } = defaultsFor(this.#options)
    const key = `${this.#options.namespace ?? namespace ?? ''}.${this.#options.name}`
    const byName = byWorld.getOrInsert(world, new Map())
    this.#versions = byName.getOrInsert(key, { running: new Set(), latest: this })
    this.#versions.latest = this
    return this.#versions
  }

  /**
   * Leaves `lead` pending after a replacement. A rejection would end the development server, or make the old code join
   * the election again.
   */
  #guardElections(): void {
    const create = this.client.election.bind(this.client)
    this.client.election = (name, schema) => {
      const election = create(name, schema)
      const lead = election.lead.bind(election)
      election.lead = (work, options) =>
        lead(work, options).catch((error: unknown) => {
          if (this.#isReplaced) return new Promise<never>(() => undefined)
          throw error
        })
      return election
    }
  }
}

/** Makes a replaced client use the latest one, because modules and bundles that were not reloaded still refer to it. */
function forwardCalls(client: Verdict, versions: Versions): void {
  const callLatest = (method: keyof Verdict, args: unknown[]): unknown => {
    const latest = versions.latest.client
    return Reflect.apply(Reflect.get(latest, method) as () => unknown, latest, args)
  }
  for (const method of immediateMethods) Reflect.set(client, method, (...args: unknown[]) => callLatest(method, args))
  for (const method of waitingMethods)
    Reflect.set(client, method, async (...args: unknown[]) => {
      await versions.latest.started
      return callLatest(method, args)
    })
  Object.defineProperty(client, 'isReady', { get: () => versions.latest.client.isReady, configurable: true })
}

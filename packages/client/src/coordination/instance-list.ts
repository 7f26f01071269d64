import type { StandardSchemaV1 } from '@standard-schema/spec'
import { type Key, makeKey, maxPermits, type Payload, type Viewed } from '@verdict/protocol'
import { emitWarning, messageOf } from '@verdict/protocol/internal'
import { pause } from '../abort-signal.ts'
import { ClientError } from '../core/errors.ts'
import { claim, namesOf } from './claim.ts'
import { Codec } from './codec.ts'
import { KeyWatch, type View, type Watch, type WatchOptions } from './key-watch.ts'
import { readKey } from './read-key.ts'
import type { HeldClaim } from './session.ts'
import type { SessionManager } from './session-manager.ts'

/** This instance's entry in an instance list. Disposing of the registration removes the entry. */
export interface Registration<V> extends AsyncDisposable {
  /** Changes the value that this instance publishes. */
  update(value: V): Promise<void>
}

/** An instance list for service discovery: the registered instances, each with the value that it publishes. */
export interface Service<V> {
  /** The name of the list. */
  readonly name: string
  /**
   * Adds this instance to the list until you dispose of the returned registration. Call the registration's
   * `update(value)` to change the published value. If the entry is lost while the coordinator group is unreachable, it
   * is added again automatically.
   */
  register(value: V): Promise<Registration<V>>
  /** Returns the values of the running instances, keyed by token, oldest first. */
  instances(): Promise<ReadonlyMap<number, V>>
  /** Watches the list of instances and reports changes. */
  watch(options?: WatchOptions): Promise<Watch<ReadonlyMap<number, V>>>
}

/** Pause before an instance whose claim was lost is registered again. */
const pauseMs = 500

export class InstanceList<V> implements Service<V> {
  readonly name: string
  readonly #sessions: SessionManager
  readonly #key: Key
  readonly #codec: Codec<V>

  constructor(sessions: SessionManager, name: string, schema: StandardSchemaV1<unknown, V> | undefined) {
    this.#key = makeKey('service', name)
    this.name = name
    this.#sessions = sessions
    this.#codec = new Codec(`the instance list ${name}`, schema)
  }

  async register(value: V): Promise<Registration<V>> {
    const registered = new InstanceRegistration(this.#sessions, this.#key, this.#codec)
    await this.#sessions.keepAliveDuring(() => registered.begin(value))
    return registered
  }

  async instances(): Promise<ReadonlyMap<number, V>> {
    return (await this.#read(await readKey(this.#sessions, this.#key, 'instances'))).value
  }

  async watch(options: WatchOptions = {}): Promise<Watch<ReadonlyMap<number, V>>> {
    return await KeyWatch.start(this.#sessions, this.#key, (viewed) => this.#read(viewed), options)
  }

  async #read({ version, occupants }: Viewed): Promise<View<ReadonlyMap<number, V>>> {
    const instances = new Map<number, V>()
    for (const { mark, value } of occupants) {
      if (value === undefined) continue
      try {
        instances.set(mark, await this.#codec.decode(value))
      } catch (error) {
        // A value that another version has written must not hide the other instances.
        const why = messageOf(error)
        emitWarning(`${why} The instance is omitted from the list.`, { code: 'VERDICT_UNREADABLE_VALUE' })
      }
    }
    return { value: instances, fingerprint: String(version) }
  }
}

class InstanceRegistration<V> implements Registration<V> {
  readonly #sessions: SessionManager
  readonly #key: Key
  readonly #codec: Codec<V>
  readonly #end = new AbortController()
  #value: Payload | undefined
  #heldClaim: HeldClaim | undefined

  constructor(sessions: SessionManager, key: Key, codec: Codec<V>) {
    this.#sessions = sessions
    this.#key = key
    this.#codec = codec
  }

  async begin(value: V): Promise<void> {
    this.#value = await this.#codec.encode(value)
    await this.#claim()
  }

  async update(value: V): Promise<void> {
    if (this.#end.signal.aborted)
      throw new ClientError(
        'closed',
        `This instance is no longer registered with the ${namesOf(this.#key).join(' ')}. Register it again.`,
      )
    this.#value = await this.#codec.encode(value)
    // Without a claim, the instance is being registered again, and that registration publishes the new value.
    if (this.#heldClaim !== undefined) await this.#publish(this.#heldClaim, this.#value)
  }

  async #publish({ session, key, token }: HeldClaim, value: Payload): Promise<void> {
    const operation = { kind: 'tell', place: key, token, value } as const
    const done = await this.#sessions.keepAliveDuring(() => session.request(operation))
    if (typeof done === 'object' && done.refused !== undefined)
      throw new ClientError('overloaded', done.refused.message)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#end.abort()
    const heldClaim = this.#heldClaim
    this.#heldClaim = undefined
    if (heldClaim === undefined) return
    await this.#sessions.releaseClaim(heldClaim).catch(() => undefined)
  }

  async #claim(): Promise<void> {
    const value = this.#value
    const request = {
      key: this.#key,
      permits: maxPermits,
      value,
      waitMs: Infinity,
      signal: this.#end.signal,
      isQuick: false,
      isEarly: true,
    }
    const heldClaim = await claim(this.#sessions, request, () => void this.#registerAgain())
    this.#heldClaim = heldClaim
    if (this.#value !== undefined && this.#value !== value) await this.#publish(heldClaim, this.#value)
  }

  async #registerAgain(): Promise<void> {
    this.#heldClaim = undefined
    const { context, closing } = this.#sessions
    while (!this.#end.signal.aborted && !closing.aborted) {
      try {
        return await this.#claim()
      } catch {
        await pause(context.world.clock, pauseMs, this.#end.signal)
      }
    }
  }
}

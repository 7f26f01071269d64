import type { StandardSchemaV1 } from '@standard-schema/spec'
import { forbidNested, holdLateWork } from '@verdict/context'
import { describeValue, faultInOptions, type Key, makeKey, type Viewed } from '@verdict/protocol'
import { refuseInCallback } from '../context/surrounding-transaction.ts'
import { ClientError } from '../core/errors.ts'
import type { Registry } from '../transaction-api.ts'
import { type ClaimOptions, claimOptions, readClaimOptions } from './claim.ts'
import { Codec } from './codec.ts'
import { KeyWatch, type View, type Watch, type WatchOptions } from './key-watch.ts'
import { acquireLease, type HeldLease, type Lease, type RunUnder } from './lease.ts'
import { readKey } from './read-key.ts'
import type { SessionManager } from './session-manager.ts'

/** The leader of an election, with the value that it publishes. */
export interface Leading<V> {
  readonly value: V
  /** The fencing token, which increases with each new holder. */
  readonly token: number
}

/** Options for taking part in an election. */
export interface LeadOptions<V> extends ClaimOptions {
  /**
   * The value that this process publishes while it is the leader.
   * @default nothing
   */
  readonly value?: V
}

/** A leader election. One of the processes that take part is the leader, for as long as that process is alive. */
export interface Election<V, R extends Registry<R> = object> {
  /** The name of the election. */
  readonly name: string
  /**
   * Waits until this process is the leader, then runs the callback. If leadership is lost while the callback runs, its
   * result is discarded, and the process rejoins the election after the callback has ended. The callback therefore
   * never runs twice at the same time in one process.
   */
  lead<T>(work: (leadership: Lease<R>) => Promise<T> | T, options?: LeadOptions<V>): Promise<T>
  /** Returns the current leader's `value` and `token`. */
  leader(): Promise<Leading<V> | undefined>
  /** Watches the election and reports changes of leader. */
  watch(options?: WatchOptions): Promise<Watch<Leading<V> | undefined>>
}

const leadOptions = { ...claimOptions, value: true }

export class GroupElection<V, R extends Registry<R>> implements Election<V, R> {
  readonly name: string
  readonly #sessions: SessionManager
  readonly #key: Key
  readonly #codec: Codec<V>
  readonly #runUnder: RunUnder<R>

  constructor(
    sessions: SessionManager,
    name: string,
    schema: StandardSchemaV1<unknown, V> | undefined,
    runUnder: RunUnder<R>,
  ) {
    this.#key = makeKey('election', name)
    this.name = name
    this.#sessions = sessions
    this.#codec = new Codec(`the election ${name}`, schema)
    this.#runUnder = runUnder
  }

  async lead<T>(work: (leadership: Lease<R>) => Promise<T> | T, options: LeadOptions<V> = {}): Promise<T> {
    const fault = faultInOptions('lead', options, leadOptions)
    if (fault !== undefined) throw new ClientError('bad-option', fault)
    if (typeof work !== 'function')
      throw new ClientError(
        'bad-option',
        `lead was given ${describeValue(work)}: expected a function that does the work.`,
      )
    const late = holdLateWork('separate', 'lead')
    if (late !== undefined) await late
    forbidNested('A leadership')
    refuseInCallback(
      `lead of ${this.name} was called inside a transaction callback, so the next leader could begin before the commit. Call lead first, and use leadership.transaction(). If it protects nothing in the transaction, call it in outside(() => …).`,
    )
    const value = await this.#codec.encode(options.value)
    const request = { key: this.#key, permits: 1, value, ...readClaimOptions(options, Infinity) }
    for (;;) {
      const leadership = await acquireLease(this.#sessions, request, this.#runUnder, options.signal)
      const done = await this.#sessions.keepAliveDuring(() => runWhileLeading(leadership, work))
      if (done !== undefined) return await done.result
    }
  }

  async leader(): Promise<Leading<V> | undefined> {
    return (await this.#read(await readKey(this.#sessions, this.#key, 'leader'))).value
  }

  async watch(options: WatchOptions = {}): Promise<Watch<Leading<V> | undefined>> {
    return await KeyWatch.start(this.#sessions, this.#key, (viewed) => this.#read(viewed), options)
  }

  async #read({ occupants }: Viewed): Promise<View<Leading<V> | undefined>> {
    const [first] = occupants
    if (first?.value === undefined) return { value: undefined, fingerprint: '' }
    return {
      value: { value: await this.#codec.decode(first.value), token: first.mark },
      fingerprint: String(first.mark),
    }
  }
}

/**
 * Runs the work and returns its result, or undefined if the leadership was lost before the work finished or released
 * it.
 */
async function runWhileLeading<T, R extends Registry<R>>(
  leadership: HeldLease<R>,
  work: (leadership: Lease<R>) => Promise<T> | T,
): Promise<{ readonly result: Promise<T> } | undefined> {
  const result = (async () => await work(leadership))()
  await result.catch(() => undefined)
  try {
    if (!leadership.wasReleased) leadership.throwIfLost()
    return { result }
  } catch {
    return undefined
  } finally {
    await leadership[Symbol.asyncDispose]()
  }
}

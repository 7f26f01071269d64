import type { StandardSchemaV1 } from '@standard-schema/spec'
import { holdLateWork } from '@verdict/context'
import {
  describeValue,
  faultInOptions,
  type Key,
  makeKey,
  type Payload,
  type Revision,
  reasonCodes,
  type SessionOperation,
  type SessionResult,
  type Viewed,
} from '@verdict/protocol'
import { anySignal, pause, raceAbort } from '../abort-signal.ts'
import { badOption, ClientError, SettingChanged, SettingInDoubt } from '../core/errors.ts'
import type { SettingRead } from '../core/log-operations.ts'
import { Codec } from './codec.ts'
import { KeyWatch, type View, type Watch, type WatchOptions } from './key-watch.ts'
import { readKey } from './read-key.ts'
import type { Session } from './session.ts'
import type { SessionManager } from './session-manager.ts'

/** The value of a setting, with its revision. */
export interface Versioned<V> {
  readonly value: V
  readonly revision: number
}

/** Options for changing a setting. */
export interface SetOptions {
  /**
   * Changes the setting only if it currently has this revision. With `'absent'`, changes it only if it has no value.
   * @default any
   */
  readonly expect?: number | 'absent'
}

/**
 * A small value shared by all processes that use a coordinator group. A transaction can change it atomically with other
 * data.
 */
export interface Setting<V> {
  /** The name of the setting. */
  readonly name: string
  /** Returns the value and its `revision`, or `undefined` if the setting has no value. */
  get(options?: WatchOptions): Promise<Versioned<V> | undefined>
  /** Sets the value and returns the new revision. */
  set(value: V, options?: SetOptions): Promise<number>
  /**
   * Calls `change` with the current value and stores the result. If another process changed the setting in the
   * meantime, it reads the value and calls `change` again. Returns the stored value.
   */
  update(change: (now: V | undefined) => V | Promise<V>): Promise<V>
  /**
   * Deletes the value.
   * @throws SettingChanged, SettingInDoubt
   */
  delete(options?: SetOptions): Promise<void>
  /** Watches the setting and reports changes. */
  watch(options?: WatchOptions): Promise<Watch<Versioned<V> | undefined>>
}

/** How long a change waits for the group to create a session. */
const sessionTimeoutMs = 10_000

/** The longest pause before `update` retries after a concurrent change. */
const maxRetryPauseMs = 50

/** The most attempts of one `update`. Reaching this limit means that too many processes write the same setting. */
const maxAttempts = 100

export class GroupSetting<V> implements Setting<V> {
  readonly name: string
  readonly key: Key
  readonly codec: Codec<V>
  readonly #sessions: SessionManager
  readonly #beforeChange: () => void

  constructor(
    sessions: SessionManager,
    name: string,
    schema: StandardSchemaV1<unknown, V> | undefined,
    beforeChange: () => void,
  ) {
    this.key = makeKey('setting', name)
    this.name = name
    this.codec = new Codec(`the setting ${name}`, schema)
    this.#sessions = sessions
    this.#beforeChange = beforeChange
  }

  async get(options: WatchOptions = {}): Promise<Versioned<V> | undefined> {
    return (await this.#view(await readKey(this.#sessions, this.key, 'get', options))).value
  }

  async set(value: V, options: SetOptions = {}): Promise<number> {
    return await this.#change(await this.encode(value), options)
  }

  /** @throws as `Codec.encode`, ClientError `bad-value` for undefined */
  async encode(value: V): Promise<Payload> {
    if (value !== undefined) return await this.codec.encode(value)
    throw new ClientError(
      'bad-value',
      `The setting ${this.name} was given no value. To remove its value, call delete().`,
    )
  }

  async update(change: (now: V | undefined) => V | Promise<V>): Promise<V> {
    if (typeof change !== 'function')
      throw new ClientError(
        'bad-option',
        `update was given ${describeValue(change)}: expected a function that returns the new value.`,
      )
    // The pauses between attempts keep the process alive, too.
    return await this.#sessions.keepAliveDuring(() => this.#update(change))
  }

  async #update(change: (now: V | undefined) => V | Promise<V>): Promise<V> {
    const { clock, random } = this.#sessions.context.world
    for (let attempt = 1; ; attempt += 1) {
      const now = await this.get()
      const next = await change(now?.value)
      if (next === undefined)
        throw new ClientError(
          'bad-value',
          `The function given to update() of the setting ${this.name} returned nothing: return the new value.`,
        )
      try {
        await this.set(next, { expect: now?.revision ?? 'absent' })
        return next
      } catch (error) {
        if (!(error instanceof SettingChanged) || attempt === maxAttempts) throw error
        await pause(clock, maxRetryPauseMs * random.fraction(), undefined)
      }
    }
  }

  async delete(options: SetOptions = {}): Promise<void> {
    await this.#change(undefined, options)
  }

  async watch(options: WatchOptions = {}): Promise<Watch<Versioned<V> | undefined>> {
    return await KeyWatch.start(this.#sessions, this.key, (viewed) => this.#view(viewed), options)
  }

  async #change(value: Payload | undefined, options: SetOptions): Promise<number> {
    const expect = expectedRevision(value === undefined ? 'delete' : 'set', options)
    const late = holdLateWork('separate', 'a change of a setting')
    if (late !== undefined) await late
    this.#beforeChange()
    const operation: SessionOperation = {
      kind: 'set',
      place: this.key,
      ...(value && { value }),
      ...(expect !== undefined && { expect }),
    }
    const { revision, refused } = await this.#sessions.keepAliveDuring(() => this.#request(operation))
    if (revision !== undefined) return revision
    if (refused?.code === reasonCodes.settingChanged) throw new SettingChanged(this.name)
    throw new ClientError('overloaded', refused?.message ?? 'Nothing was changed.')
  }

  /** @throws ClientError `unanswered` if nothing was sent, SettingInDoubt if the change may have taken effect */
  async #request(operation: SessionOperation): Promise<SessionResult> {
    for (;;) {
      const session = this.#sessions.live ?? (await this.#liveSession())
      const done = await session.request(operation)
      if (done === 'unknown') throw new SettingInDoubt(this.name)
      if (done !== 'unsent') return done
    }
  }

  /** @throws ClientError `unanswered`, or the reason of a closed client */
  async #liveSession(): Promise<Session> {
    const { context, closing } = this.#sessions
    const timeout = new AbortController()
    const timer = context.world.clock.after(sessionTimeoutMs, () => timeout.abort())
    const either = anySignal(timeout.signal, closing)
    try {
      const session = await raceAbort(either.signal, this.#sessions.current())
      closing.throwIfAborted()
      if (session !== undefined) return session
      const message = `The group did not answer within ${sessionTimeoutMs} ms (a fixed time limit). The setting ${this.name} was not changed: try again.`
      throw new ClientError('unanswered', message)
    } finally {
      either.dispose()
      timer.cancel()
    }
  }

  async #view(viewed: Viewed): Promise<View<Versioned<V> | undefined>> {
    const { revision, value } = settingRead(viewed)
    if (value === undefined) return { value: undefined, fingerprint: '' }
    return { value: { value: await this.codec.decode(value), revision }, fingerprint: String(revision) }
  }
}

/**
 * Returns the setting if `verdict.setting` made it.
 * @throws ClientError `bad-option` for anything else
 */
export function groupSetting<V>(setting: Setting<V>): GroupSetting<V> {
  if (setting instanceof GroupSetting) return setting
  const found = describeValue(setting)
  throw new ClientError(
    'bad-option',
    `${found} is not a setting: expected what verdict.setting('orders/routing') returns.`,
  )
}

/** Extracts the value and revision of a setting from the group's reply. */
export function settingRead({ occupants: [set] }: Viewed): SettingRead {
  return { revision: set?.mark ?? (0 as Revision), value: set?.value }
}

/** @throws ClientError `bad-option` */
export function expectedRevision(method: string, options: SetOptions): Revision | undefined {
  const fault = faultInOptions(method, options, { expect: true })
  if (fault !== undefined) throw new ClientError('bad-option', fault)
  const { expect } = options
  if (expect === undefined) return undefined
  if (expect === 'absent') return 0 as Revision
  if (Number.isSafeInteger(expect) && expect > 0) return expect as Revision
  throw badOption('expect', expect, "a revision that the setting had, or 'absent'")
}

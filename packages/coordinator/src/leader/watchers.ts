import {
  type Key,
  type KeyEntry,
  maxPlacesPerAnswer,
  parseKey,
  type ReplyAddress,
  type Revision,
  type Survey,
  type View,
  type Viewed,
} from '@verdict/protocol'
import { claimedKeys, claimsOf, versionOf } from '../core/machine/coordination/claims.ts'
import { type Setting, settingAt, settingKeys } from '../core/machine/coordination/settings.ts'
import type { ReadableSpace } from '../core/machine/stored-value.ts'
import type { LeaderContext } from './leader-context.ts'

/** The maximum number of watchers over all keys. A request beyond the limit is dropped, and the client repeats it. */
const maxWatchers = 20_000

/**
 * The maximum number of replies in one turn of the event loop. A key may have as many watchers as a service has
 * instances, and each reply carries all entries of the key.
 */
const maxRepliesAtOnce = 128

/** The pause between two batches of replies, which leaves time for the leader's other work. */
const pauseMs = 20

/** A watcher is removed if it does not repeat its request for this long. Live watchers repeat it more often. */
const timeoutMs = 20_000

interface Watcher {
  readonly replyTo: ReplyAddress
  readonly knownVersion: Revision
  readonly sinceMs: number
}

/** Sends clients the entries of a key: now, or once they have changed. */
export class Watchers {
  readonly #context: LeaderContext
  readonly #watchers = new Map<Key, Map<string, Watcher>>()
  #count = 0

  constructor(context: LeaderContext) {
    this.#context = context
  }

  get isEmpty(): boolean {
    return this.#count === 0
  }

  take({ place: key, known: knownVersion }: View, replyTo: ReplyAddress): void {
    const { space, publisher, clock, afterLeadershipCheck } = this.#context
    if (knownVersion === undefined || versionAt(space, key) !== knownVersion) {
      afterLeadershipCheck(() => publisher.reply(replyTo, this.#read(key)))
      return
    }
    const watchers = this.#watchers.get(key) ?? new Map<string, Watcher>()
    const watcherId = `${replyTo.inbox} ${replyTo.request}`
    if (!watchers.has(watcherId)) {
      if (this.#count >= maxWatchers) return
      this.#count += 1
    }
    this.#watchers.set(key, watchers.set(watcherId, { replyTo, knownVersion, sinceMs: clock.nowMs() }))
  }

  /** Called when a key has changed. Replies to its watchers. */
  keyChanged(key: Key): void {
    const watchers = this.#watchers.get(key)
    if (watchers === undefined || this.#context.isStopped) return
    const seen = this.#read(key)
    let replied = 0
    for (const [watcherId, { replyTo, knownVersion }] of watchers) {
      if (knownVersion === seen.version) continue
      if (replied === maxRepliesAtOnce) {
        this.#context.clock.after(pauseMs, () => this.keyChanged(key))
        return
      }
      this.#drop(key, watchers, watcherId)
      this.#context.publisher.reply(replyTo, seen)
      replied += 1
    }
  }

  survey({ kind, after }: Survey, replyTo: ReplyAddress): void {
    const { space, publisher, afterLeadershipCheck } = this.#context
    afterLeadershipCheck(() => {
      const keys =
        kind === 'setting'
          ? settingKeys(space, maxPlacesPerAnswer, after)
          : claimedKeys(space, kind, maxPlacesPerAnswer, after)
      publisher.reply(replyTo, { type: 'surveyed', places: keys })
    })
  }

  /** Removes watchers that have stopped repeating their requests. */
  prune(): void {
    const goneMs = this.#context.clock.nowMs() - timeoutMs
    for (const [key, watchers] of this.#watchers) {
      for (const [watcherId, { sinceMs }] of watchers) if (sinceMs < goneMs) this.#drop(key, watchers, watcherId)
    }
  }

  #drop(key: Key, watchers: Map<string, Watcher>, watcherId: string): void {
    if (watchers.delete(watcherId)) this.#count -= 1
    if (watchers.size === 0) this.#watchers.delete(key)
  }

  #read(key: Key): Viewed {
    const { space, clock } = this.#context
    if (parseKey(key).kind === 'setting') {
      const set = settingAt(space, key)
      const occupants = set === undefined ? [] : [occupantOf(set)]
      return { type: 'viewed', place: key, version: set?.revision ?? (0 as Revision), occupants }
    }
    const wallMs = clock.wallMs()
    const claims = claimsOf(space, key)
    const permits = claims[0]?.permits ?? 1
    const occupants = claims.map(({ token, owner, process, value, atMs }, nth) => ({
      mark: token,
      owner,
      ageMs: Math.max(0, Math.round(wallMs - atMs)),
      ...(process && { process }),
      ...(value && { value: new Uint8Array(value) as typeof value }),
      ...(nth >= permits && { waits: true as const }),
    }))
    return { type: 'viewed', place: key, version: versionOf(space, key), occupants }
  }
}

function occupantOf({ revision: mark, ...set }: Setting): KeyEntry {
  return { mark, ...set }
}

function versionAt(space: ReadableSpace, key: Key): Revision {
  if (parseKey(key).kind !== 'setting') return versionOf(space, key)
  return settingAt(space, key)?.revision ?? (0 as Revision)
}

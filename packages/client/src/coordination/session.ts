import {
  type Answer,
  bytesOf,
  type Key,
  maxClaimsPerRequest,
  maxStepsBytes,
  maxWhatLength,
  type Revision,
  type SessionOperation,
  type SessionResult,
  type Stayed,
} from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import { inRootContext } from '@verdict/runtime/internal'
import { pause } from '../abort-signal.ts'
import type { ClientContext, Group } from '../requests/group.ts'
import { GroupRefusal, requestFromLeader } from '../requests/leader-request.ts'

/**
 * The part of its time to live after which a client without a reply treats its session as lost. The group ends it later, so no two processes hold a
 * lease (rule R22).
 */
const trustedShare = 7 / 8

/** Keep-alives in each time to live. */
const keepAlivesPerTtl = 3

/** Pause before a request is retried for which the client had no room. */
const againMs = 200

/** How long the client keeps reporting the end of a session. Without a reply the session expires by itself. */
const leavingMs = 2_000

/** Listener of one claim of a session. */
export interface ClaimListener {
  readonly key: Key
  /** The claim is gone, or may be. */
  lost(why: string): void
}

/** A claim that holds its key. */
export interface HeldClaim {
  readonly session: Session
  readonly key: Key
  readonly token: Revision
}

/** Why a request has no result, once the session is over: `unsent`, it was never sent; `unknown`, it may have taken effect. */
export type NotDone = 'unsent' | 'unknown'

/** Whether a release could not be sent at all. */
interface ReleaseAttempt {
  isUnsent: boolean
}

interface PendingRequest {
  readonly operation: SessionOperation
  readonly done: (done: SessionResult | NotDone) => void
  readonly failed: (error: unknown) => void
  /** If it is aborted before the request is sent, the request is dropped. */
  readonly until?: AbortSignal | undefined
}

/** The session of a client: its claims exist as long as it sends keep-alives in time. One session has all claims of a client. */
export class Session {
  readonly id: Revision
  readonly #context: ClientContext
  readonly #group: Group
  readonly #ttlMs: number
  readonly #claimed = new Map<Revision, ClaimListener>()
  readonly #over = new AbortController()
  #pending: PendingRequest[] = []
  /** Number of the last request that was answered. */
  #last = 0
  #isSending = false
  /** Released claims that the log may not have recorded yet, with their keys. The key is undefined once another request carries the release as well. */
  readonly #releasing = new Map<Revision, Key | undefined>()
  /** Whether the group has confirmed that the session is over. */
  #isKnownOver = false
  /** When the last request was sent that the group has answered. */
  #confirmedAt: ClockReading
  #timer: Timer | undefined

  /** Creates a session as soon as the group replies. */
  static async create(context: ClientContext, group: Group, ttlMs: number, signal: AbortSignal): Promise<Session> {
    if (!group.isConnected && !(await group.waitUntilConnected(signal))) throw signal.reason
    await group.requireFormat()
    const process = context.world.process?.slice(0, maxWhatLength)
    for (;;) {
      const sent = readClocks(context)
      const entered = await requestFromLeader(context, group, {
        message: { type: 'enter', ttlMs, ...(process && { process }) },
        read: (answer) => (answer.type === 'entered' ? answer : undefined),
        signal,
      })
      if (entered.kind !== 'answered') throw signal.reason
      const session = new Session(context, group, ttlMs, entered.value.session, sent)
      session.#arm()
      // After a slow reply the session may have expired already.
      if (session.#ageMs < ttlMs / keepAlivesPerTtl) return session
      session.end('its session is too old').catch(() => undefined)
    }
  }

  private constructor(context: ClientContext, group: Group, ttlMs: number, id: Revision, confirmedAt: ClockReading) {
    this.#context = context
    this.#group = group
    this.#ttlMs = ttlMs
    this.id = id
    this.#confirmedAt = confirmedAt
  }

  /** Checks the clocks itself, and so is right also after the process was suspended. */
  isOver(): boolean {
    if (!this.#over.signal.aborted && this.#ageMs >= trustedShare * this.#ttlMs) {
      this.#markEnded(
        `the group did not reply for ${Math.round(this.#ageMs)} ms, and may give it to another process after ${this.#ttlMs} ms (leaseTtlMs)`,
      )
      this.#requestEnd().catch(() => undefined)
    }
    return this.#over.signal.aborted
  }

  /**
   * Sends a request of the session, in one message with all others that are pending. The group runs it once. It is dropped if `until` is aborted
   * before it is sent.
   */
  request(operation: SessionOperation, until?: AbortSignal): Promise<SessionResult | NotDone> {
    if (this.isOver()) return Promise.resolve('unsent')
    const { promise, resolve, reject } = Promise.withResolvers<SessionResult | NotDone>()
    if (operation.kind === 'claim') this.#releaseBefore(operation.place)
    this.#pending.push({ operation, done: resolve, failed: reject, until })
    if (!this.#isSending) {
      this.#isSending = true
      void this.#sendPending()
    }
    return promise
  }

  get hasClaims(): boolean {
    return this.#claimed.size > 0
  }

  /** Registers a claim, whose listener is called when it is lost. */
  addClaim(token: Revision, claimed: ClaimListener): void {
    this.#claimed.set(token, claimed)
  }

  /**
   * Releases a claim. Resolves when NATS has the message: a later claim of the key queues behind it, unless the message is lost. `recorded` gets a
   * promise that settles when the log has the release, or the session is over; until then the message is sent again.
   */
  async release(key: Key, token: Revision, recorded: (done: Promise<void>) => void = () => undefined): Promise<void> {
    const { bus, clock } = this.#context.world
    const sinceMs = clock.nowMs()
    this.#claimed.delete(token)
    const attempt: ReleaseAttempt = { isUnsent: false }
    this.#releasing.set(token, key)
    const done = this.#release(key, token, attempt).finally(() => this.#releasing.delete(token))
    recorded(done)
    const isDelivered = bus.flush().then(
      () => !attempt.isUnsent && bus.trouble?.(sinceMs) === undefined,
      () => false,
    )
    if (!(await Promise.race([isDelivered, done]))) await done
  }

  /** Sends pending releases of a key before a new claim of it: a leader may have lost them, and the claim would queue behind itself. */
  #releaseBefore(claimed: Key): void {
    const ignored = (): void => undefined
    for (const [token, key] of this.#releasing) {
      if (key !== claimed) continue
      this.#releasing.set(token, undefined)
      this.#pending.push({ operation: { kind: 'release', place: key, token }, done: ignored, failed: ignored })
    }
  }

  async #release(key: Key, token: Revision, attempt: ReleaseAttempt): Promise<void> {
    const read = (answer: Answer): Stayed | undefined =>
      answer.type === 'stayed' && answer.session === this.id ? answer : undefined
    while (!this.isOver()) {
      try {
        const message = { type: 'stay', session: this.id, releases: [{ place: key, token }] } as const
        const response = await requestFromLeader(this.#context, this.#group, {
          message,
          read,
          signal: this.#over.signal,
        })
        // Leaders of early versions with format 3 ignore releases in a keep-alive, and know them as requests alone.
        if (response.kind === 'answered' && !response.value.isOver && !response.value.released)
          await this.request({ kind: 'release', place: key, token })
        return
      } catch {
        attempt.isUnsent = true
        await pause(this.#context.world.clock, againMs, this.#over.signal)
      }
    }
  }

  /** Ends the session with all its claims. */
  async end(why: string): Promise<void> {
    this.#markEnded(why)
    await this.endAtGroup()
  }

  /** Notifies the group that the session is over, unless it has confirmed that: other processes wait for the claims. */
  async endAtGroup(): Promise<void> {
    if (!this.#isKnownOver) await this.#requestEnd()
  }

  get #ageMs(): number {
    return elapsedMs(this.#confirmedAt, readClocks(this.#context))
  }

  async #sendPending(): Promise<void> {
    await Promise.resolve() // collects the requests of this event-loop turn into one message
    while (this.#pending.length > 0 && !this.isOver()) {
      const taken = this.#take()
      if (taken.length === 0) continue
      try {
        const done = await this.#send(taken.map(({ operation }) => operation))
        if (done === undefined)
          this.#markEnded('the group ended the session of this client because no keep-alive arrived in time')
        for (const [position, due] of taken.entries()) due.done(done?.[position] ?? 'unknown')
      } catch (error) {
        // Another leader may have run a request that this one refuses, so its number cannot be used again.
        if (error instanceof GroupRefusal) this.#markEnded(error.message)
        for (const due of taken) due.failed(error)
      }
    }
    this.#isSending = false
  }

  /** Takes as many requests as fit into one log entry. */
  #take(): readonly PendingRequest[] {
    for (const { until, done } of this.#pending) if (until?.aborted) done('unsent')
    this.#pending = this.#pending.filter(({ until }) => !until?.aborted)
    let bytes = 0
    const end = this.#pending.findIndex(({ operation }, position) => {
      bytes += bytesOf(operation)
      return position >= maxClaimsPerRequest || (position > 0 && bytes > maxStepsBytes)
    })
    return this.#pending.splice(0, end === -1 ? this.#pending.length : end)
  }

  async #send(operations: readonly SessionOperation[]): Promise<readonly SessionResult[] | undefined> {
    const sent = readClocks(this.#context)
    const n = this.#last + 1
    const read = (answer: Answer): { readonly done: readonly SessionResult[] | undefined } | undefined => {
      if (answer.type === 'acted' && answer.session === this.id && answer.n === n) return answer
      return this.#isEnd(answer) ? { done: undefined } : undefined
    }
    const message = { type: 'act', session: this.id, n, deeds: operations } as const
    const response = await requestFromLeader(this.#context, this.#group, { message, read, signal: this.#over.signal })
    if (response.kind !== 'answered') return undefined
    this.#last = n
    this.#confirm(sent)
    return response.value.done
  }

  #isEnd(answer: Answer): boolean {
    return answer.type === 'stayed' && answer.session === this.id && answer.isOver
  }

  #confirm(sent: ClockReading): void {
    if (sent.nowMs > this.#confirmedAt.nowMs) this.#confirmedAt = sent
  }

  #arm(minMs = 0): void {
    if (this.#over.signal.aborted) return
    this.#timer?.cancel()
    const dueMs = Math.max(minMs, this.#ttlMs / keepAlivesPerTtl - this.#ageMs)
    // The session belongs to the whole process, not to the request that created it.
    this.#timer = inRootContext(() => this.#context.world.clock.after(dueMs, () => this.#renew()))
  }

  #renew(): void {
    if (this.isOver()) return
    const isIdle = this.#claimed.size === 0 && this.#releasing.size === 0 && !this.#isSending
    if (isIdle) this.end('nothing was claimed under it').catch(() => undefined)
    else this.keepAlive().catch(() => this.#arm(againMs))
  }

  /** Sends a keep-alive. The reply says which claims still exist. */
  async keepAlive(): Promise<void> {
    const sent = readClocks(this.#context)
    const known = [...this.#claimed.keys()]
    const believedMs = sent.nowMs + Math.max(1, trustedShare * this.#ttlMs - this.#ageMs)
    const stayed = await requestFromLeader(this.#context, this.#group, {
      message: { type: 'stay', session: this.id },
      read: (answer) => (answer.type === 'stayed' && answer.session === this.id ? answer : undefined),
      deadlineMs: Math.min(sent.nowMs + this.#ttlMs / keepAlivesPerTtl, believedMs),
      signal: this.#over.signal,
    })
    if (stayed.kind === 'answered') {
      if (stayed.value.isOver)
        this.#markEnded('the group ended the session of this client because no keep-alive arrived in time')
      else this.#confirm(sent)
      this.#dropEndedClaims(known, stayed.value)
    }
    if (!this.isOver()) this.#arm()
  }

  /** Drops claims that the group has ended since the keep-alive was sent: an operator revoked them, or the group took this process for disconnected. */
  #dropEndedClaims(known: readonly Revision[], { tokens }: Stayed): void {
    if (tokens === undefined) return
    const there = new Set(tokens)
    for (const token of known) {
      const claimed = this.#claimed.get(token)
      if (claimed === undefined || there.has(token)) continue
      this.#claimed.delete(token)
      claimed.lost(
        'the group revoked it, either because an operator requested that or because this process was disconnected',
      )
    }
  }

  #markEnded(why: string): void {
    if (this.#over.signal.aborted) return
    this.#timer?.cancel()
    this.#over.abort()
    const claimed = [...this.#claimed.values()]
    const due = this.#pending
    this.#claimed.clear()
    this.#pending = []
    for (const one of due) one.done('unsent')
    for (const one of claimed) one.lost(why)
  }

  async #requestEnd(): Promise<void> {
    const response = await requestFromLeader(this.#context, this.#group, {
      message: { type: 'stay', session: this.id, leaves: true },
      read: (answer) => (this.#isEnd(answer) ? answer : undefined),
      deadlineMs: this.#context.world.clock.nowMs() + leavingMs,
    })
    this.#isKnownOver ||= response.kind === 'answered'
  }
}

/** One moment on both clocks of a process. The monotonic clock stops while a machine is suspended; the wall clock may be set. */
interface ClockReading {
  readonly nowMs: number
  readonly wallMs: number
}

/** Time between two readings, by the clock on which more has passed. */
function elapsedMs(then: ClockReading, now: ClockReading): number {
  return Math.max(now.nowMs - then.nowMs, now.wallMs - then.wallMs)
}

function readClocks({ world }: ClientContext): ClockReading {
  return { nowMs: world.clock.nowMs(), wallMs: world.clock.wallMs() }
}

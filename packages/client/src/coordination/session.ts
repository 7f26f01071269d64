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
import { messageOf } from '@verdict/protocol/internal'
import type { Timer } from '@verdict/runtime'
import { inRootContext } from '@verdict/runtime/internal'
import { pause } from '../abort-signal.ts'
import type { ClientContext, Group } from '../requests/group.ts'
import { GroupRefusal, requestFromLeader } from '../requests/leader-request.ts'

/**
 * The client treats its session as lost after this fraction of the time to live has passed without a reply. The group
 * waits longer, so two processes never hold the same lease (rule R22).
 */
const trustedTtlFraction = 7 / 8

const keepAlivesPerTtl = 3

/** The pause before retrying a request that failed, for example because too many requests were open. */
const retryPauseMs = 200

/** How long the client keeps reporting the end of a session. Without a reply the session expires by itself. */
const endTimeoutMs = 2_000

export interface ClaimListener {
  readonly key: Key
  /** Called when the claim is lost, or may have been lost. */
  lost(why: string): void
}

/** A claim that has been granted. */
export interface HeldClaim {
  readonly session: Session
  readonly key: Key
  readonly token: Revision
}

/** Why a request has no result. `unsent` means that it had no effect, and `unknown` that it may have taken effect. */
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

/**
 * A client's session with the group. All of the client's claims belong to it, and they last as long as its keep-alives
 * arrive in time.
 */
export class Session {
  readonly id: Revision
  readonly #context: ClientContext
  readonly #group: Group
  readonly #ttlMs: number
  readonly #claims = new Map<Revision, ClaimListener>()
  readonly #ended = new AbortController()
  #pending: PendingRequest[] = []
  #lastAnsweredRequest = 0
  #isSending = false
  /**
   * Released claims that the log may not have recorded yet, with their keys. The key is undefined once another request
   * carries the release as well.
   */
  readonly #releasing = new Map<Revision, Key | undefined>()
  /** Whether the group has confirmed that the session is over. */
  #isEndConfirmed = false
  /** The send time of the latest request that the group has answered. */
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
      session.#scheduleKeepAlive()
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

  /**
   * Returns whether the session has ended, and ends it if it has expired. It reads the clocks instead of relying on a
   * timer, so it is correct right after the process was suspended.
   */
  isOver(): boolean {
    if (!this.#ended.signal.aborted && this.#ageMs >= trustedTtlFraction * this.#ttlMs) {
      this.#markEnded(
        `the group did not reply for ${Math.round(this.#ageMs)} ms, and may give it to another process after ${this.#ttlMs} ms (leaseTtlMs)`,
      )
      this.#requestEnd().catch(() => undefined)
    }
    return this.#ended.signal.aborted
  }

  /**
   * Sends an operation, batched with all other pending ones. The group executes it at most once. The operation is
   * dropped if `until` aborts before it is sent.
   */
  request(operation: SessionOperation, until?: AbortSignal): Promise<SessionResult | NotDone> {
    if (this.isOver()) return Promise.resolve('unsent')
    const { promise, resolve, reject } = Promise.withResolvers<SessionResult | NotDone>()
    if (operation.kind === 'claim') this.#resendReleases(operation.place)
    this.#pending.push({ operation, done: resolve, failed: reject, until })
    if (!this.#isSending) {
      this.#isSending = true
      void this.#sendPending()
    }
    return promise
  }

  get hasClaims(): boolean {
    return this.#claims.size > 0
  }

  /** Registers a claim, whose listener is called when it is lost. */
  addClaim(token: Revision, claimed: ClaimListener): void {
    this.#claims.set(token, claimed)
  }

  /**
   * Releases a claim, and resolves when NATS has received the message. A later claim of the key is therefore ordered
   * after the release, unless the message is lost. The message is resent until the log has recorded the release or the
   * session has ended, and `recorded` receives a promise for that.
   */
  async release(key: Key, token: Revision, recorded: (done: Promise<void>) => void = () => undefined): Promise<void> {
    const { bus, clock } = this.#context.world
    const sinceMs = clock.nowMs()
    this.#claims.delete(token)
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

  /**
   * Resends the pending releases of a key before claiming it again. If the leader had lost a release, the new claim
   * would queue behind this session's old claim.
   */
  #resendReleases(claimed: Key): void {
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
          signal: this.#ended.signal,
        })
        // Early leaders with format 3 ignore releases in a keep-alive, so they need a separate request.
        if (response.kind === 'answered' && !response.value.isOver && !response.value.released)
          await this.request({ kind: 'release', place: key, token })
        return
      } catch {
        attempt.isUnsent = true
        await pause(this.#context.world.clock, retryPauseMs, this.#ended.signal)
      }
    }
  }

  /** Ends the session with all its claims. */
  async end(why: string): Promise<void> {
    this.#markEnded(why)
    await this.endAtGroup()
  }

  /**
   * Notifies the group that the session has ended, unless it has already confirmed this. Other processes may be waiting
   * for the session's claims.
   */
  async endAtGroup(): Promise<void> {
    if (!this.#isEndConfirmed) await this.#requestEnd()
  }

  get #ageMs(): number {
    return elapsedMs(this.#confirmedAt, readClocks(this.#context))
  }

  async #sendPending(): Promise<void> {
    await Promise.resolve() // collects the requests of this event-loop turn into one message
    while (this.#pending.length > 0 && !this.isOver()) {
      const batch = this.#takeBatch()
      if (batch.length === 0) continue
      try {
        const done = await this.#send(batch.map(({ operation }) => operation))
        if (done === undefined)
          this.#markEnded('the group ended the session of this client because no keep-alive arrived in time')
        for (const [position, pending] of batch.entries()) pending.done(done?.[position] ?? 'unknown')
      } catch (error) {
        // An earlier leader may have executed the refused request, so its number cannot be reused and the session must
        // end.
        if (error instanceof GroupRefusal) this.#markEnded(messageOf(error))
        for (const pending of batch) pending.failed(error)
      }
    }
    this.#isSending = false
  }

  /** Takes as many requests as fit into one log entry. */
  #takeBatch(): readonly PendingRequest[] {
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
    const n = this.#lastAnsweredRequest + 1
    const read = (answer: Answer): { readonly done: readonly SessionResult[] | undefined } | undefined => {
      if (answer.type === 'acted' && answer.session === this.id && answer.n === n) return answer
      return this.#isEnd(answer) ? { done: undefined } : undefined
    }
    const message = { type: 'act', session: this.id, n, deeds: operations } as const
    const response = await requestFromLeader(this.#context, this.#group, { message, read, signal: this.#ended.signal })
    if (response.kind !== 'answered') return undefined
    this.#lastAnsweredRequest = n
    this.#confirm(sent)
    return response.value.done
  }

  #isEnd(answer: Answer): boolean {
    return answer.type === 'stayed' && answer.session === this.id && answer.isOver
  }

  #confirm(sent: ClockReading): void {
    if (sent.nowMs > this.#confirmedAt.nowMs) this.#confirmedAt = sent
  }

  #scheduleKeepAlive(minMs = 0): void {
    if (this.#ended.signal.aborted) return
    this.#timer?.cancel()
    const dueMs = Math.max(minMs, this.#ttlMs / keepAlivesPerTtl - this.#ageMs)
    // The session belongs to the whole process, not to the request that created it.
    this.#timer = inRootContext(() => this.#context.world.clock.after(dueMs, () => this.#renew()))
  }

  #renew(): void {
    if (this.isOver()) return
    const isIdle = this.#claims.size === 0 && this.#releasing.size === 0 && !this.#isSending
    if (isIdle) this.end('nothing was claimed under it').catch(() => undefined)
    else this.keepAlive().catch(() => this.#scheduleKeepAlive(retryPauseMs))
  }

  /** Sends a keep-alive. The reply says which claims still exist. */
  async keepAlive(): Promise<void> {
    const sent = readClocks(this.#context)
    const known = [...this.#claims.keys()]
    const trustedUntilMs = sent.nowMs + Math.max(1, trustedTtlFraction * this.#ttlMs - this.#ageMs)
    const stayed = await requestFromLeader(this.#context, this.#group, {
      message: { type: 'stay', session: this.id },
      read: (answer) => (answer.type === 'stayed' && answer.session === this.id ? answer : undefined),
      deadlineMs: Math.min(sent.nowMs + this.#ttlMs / keepAlivesPerTtl, trustedUntilMs),
      signal: this.#ended.signal,
    })
    if (stayed.kind === 'answered') {
      if (stayed.value.isOver)
        this.#markEnded('the group ended the session of this client because no keep-alive arrived in time')
      else this.#confirm(sent)
      this.#dropEndedClaims(known, stayed.value)
    }
    if (!this.isOver()) this.#scheduleKeepAlive()
  }

  /**
   * Drops the claims in `known` that the group no longer lists. Either an operator has revoked them, or the group
   * considered this process disconnected.
   */
  #dropEndedClaims(known: readonly Revision[], { tokens }: Stayed): void {
    if (tokens === undefined) return
    const remaining = new Set(tokens)
    for (const token of known) {
      const claimed = this.#claims.get(token)
      if (claimed === undefined || remaining.has(token)) continue
      this.#claims.delete(token)
      claimed.lost(
        'the group revoked it, either because an operator requested that or because this process was disconnected',
      )
    }
  }

  #markEnded(why: string): void {
    if (this.#ended.signal.aborted) return
    this.#timer?.cancel()
    this.#ended.abort()
    const claimed = [...this.#claims.values()]
    const pending = this.#pending
    this.#claims.clear()
    this.#pending = []
    for (const one of pending) one.done('unsent')
    for (const one of claimed) one.lost(why)
  }

  async #requestEnd(): Promise<void> {
    const response = await requestFromLeader(this.#context, this.#group, {
      message: { type: 'stay', session: this.id, leaves: true },
      read: (answer) => (this.#isEnd(answer) ? answer : undefined),
      deadlineMs: this.#context.world.clock.nowMs() + endTimeoutMs,
    })
    this.#isEndConfirmed ||= response.kind === 'answered'
  }
}

/**
 * A reading of both clocks. Neither is enough alone, because the monotonic clock stops while the machine is suspended,
 * and the wall clock can be set back.
 */
interface ClockReading {
  readonly nowMs: number
  readonly wallMs: number
}

/** Returns the time between two readings, according to the clock that has advanced more. */
function elapsedMs(then: ClockReading, now: ClockReading): number {
  return Math.max(now.nowMs - then.nowMs, now.wallMs - then.wallMs)
}

function readClocks({ world }: ClientContext): ClockReading {
  return { nowMs: world.clock.nowMs(), wallMs: world.clock.wallMs() }
}

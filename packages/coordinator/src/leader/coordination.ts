import {
  type Act,
  type Await,
  answerSubject,
  type Dismiss,
  type Enter,
  encodePacket,
  type Key,
  logParticipant,
  type OwnerName,
  type Released,
  type ReplyAddress,
  type Revision,
  type Stay,
  type Survey,
  type TransactionId,
  type View,
} from '@verdict/protocol'
import type { Subscription, Timer } from '@verdict/runtime'
import type { CommandOf } from '../core/machine/command.ts'
import {
  claimsOfSession,
  maxSessions,
  maxSessionsOfOwner,
  sessionOf,
  sessionsIn,
} from '../core/machine/coordination/claims.ts'
import { coordinatingFormat, formatOf } from '../core/machine/format.ts'
import { recordOf } from '../core/machine/records.ts'
import { ClaimWaiters, type EarlierCommits } from './claim-waiters.ts'
import { type LeaderContext, unanswered } from './leader-context.ts'
import { maxEndedAtOnce, ReleaseBatcher } from './release-batcher.ts'
import { Watchers } from './watchers.ts'

/** Requests of clients about keys. */
export type CoordinationRequest = Enter | Stay | Act | Await | View | Survey

/** How often the time since the last message of each session is measured. */
const tickMs = 150

/** The number of ticks between two calls of `prune`. */
const ticksPerPruning = 60

/**
 * A session expires once its client has been silent for its time to live multiplied by this factor. So the client
 * always considers the session expired before the leader does (rule R22).
 */
const ttlFactor = 9 / 8

/**
 * A client's quick claims end after this many consecutive probes without a receiver. That leaves enough time for a
 * client to reconnect to another NATS server.
 */
const goneAfterTicks = 5

interface SessionTimeout {
  readonly ttlMs: number
  silentMs: number
}

/** Whether a client receives probes. */
interface Reachability {
  hasNoResponders: boolean
  /** The number of consecutive probes that had no receiver. */
  missedProbes: number
}

/**
 * The leader's part in locks, elections, settings and instance lists (rules R18, R19). Its state in memory may be lost
 * at any time, because clients repeat their requests, and the next leader measures the silence of each session from
 * zero.
 *
 * A lock goes through these steps:
 * 1. `enter` creates the client's session, and `act` adds its claim to the queue of the key. Both are log entries.
 * 2. If others hold the key, the client sends `await`. `ClaimWaiters` replies once the claim holds the key.
 * 3. `stay` keeps the session alive. If a client is silent for too long, `#tick` ends its session and all its claims.
 * 4. A later `stay` lists the released claims. `ReleaseBatcher` ends them in one entry, and the next holder gets its
 *    reply.
 */
export class Coordination {
  readonly #context: LeaderContext
  readonly #waiters: ClaimWaiters
  readonly #watchers: Watchers
  readonly #releases: ReleaseBatcher
  readonly #timeouts = new Map<Revision, SessionTimeout>()
  /**
   * Sessions whose end has been proposed. Until the result is known, the leader must not confirm to a client that its
   * session still exists.
   */
  readonly #ending = new Set<Revision>()
  readonly #reachability = new Map<Revision, Reachability>()
  #regained: Subscription | undefined
  #timer: Timer | undefined
  #tickedAtMs = 0
  #ticks = 0

  constructor(context: LeaderContext, commits: EarlierCommits) {
    this.#context = context
    this.#waiters = new ClaimWaiters(context, commits)
    this.#watchers = new Watchers(context)
    this.#releases = new ReleaseBatcher(context, (claims) => this.#endReleased(claims))
  }

  /**
   * Starts measuring the silence of every session from zero, because this leader does not know what earlier leaders
   * received.
   */
  start(): void {
    const { space, world } = this.#context
    for (const [session, { ttlMs }] of sessionsIn(space)) this.#timeouts.set(session, { ttlMs, silentMs: 0 })
    this.#regained = world.bus.whenRegained?.(() => {
      for (const timeout of this.#timeouts.values()) timeout.silentMs = 0
    })
    this.#startTimer()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#regained?.unsubscribe()
    this.#releases.stop()
    this.#waiters.stop()
  }

  /**
   * Proposes the pending releases now, so that they precede every later proposal. A transaction that needs a released
   * lock is then refused.
   */
  recordReleases(): void {
    this.#releases.record()
  }

  /** Whether any client is waiting for databases to apply earlier commits. */
  get isAwaited(): boolean {
    return this.#waiters.isHeldUp
  }

  /**
   * Handles a client's request. Requests that read keys are answered only after all pending releases have been applied.
   */
  take(message: CoordinationRequest, owner: OwnerName, replyTo: ReplyAddress): void {
    if (this.#refuseIfFormatTooOld(replyTo)) return
    switch (message.type) {
      case 'enter':
        this.#enter(message, owner, replyTo)
        break
      case 'stay':
        this.#stay(message, owner, replyTo)
        break
      case 'act':
        this.#act(message, owner, replyTo)
        break
      case 'await':
        this.#releases.afterRecording(() => this.#waiters.take(message, replyTo))
        break
      case 'view':
        this.#releases.afterRecording(() => this.#watchers.take(message, replyTo))
        this.#startTimer()
        break
      case 'survey':
        this.#releases.afterRecording(() => this.#watchers.survey(message, replyTo))
        break
    }
  }

  /** Revokes a claim at an operator's request. */
  dismiss({ place: key, token, by, because }: Dismiss, as: OwnerName, replyTo: ReplyAddress): void {
    if (this.#refuseIfFormatTooOld(replyTo)) return
    const { clock, publisher, propose, observe } = this.#context
    const resolution = { by, as, because, atMs: Math.round(clock.wallMs()) }
    propose({ kind: 'dismiss', place: key, token, resolution, clockUs: this.#clockUs }).then((applied) => {
      const keys = applied.kind === 'changed' ? applied.keys : []
      if (keys.length > 0) observe({ kind: 'dismissed', place: key, by, as, because })
      publisher.reply(replyTo, { type: 'dismissed', wasThere: keys.length > 0 })
      this.#claimsLost(keys)
    }, unanswered)
  }

  /** Called when these keys have changed. Replies to their new holders and to their watchers. */
  changed(keys: readonly Key[]): void {
    for (const key of keys) {
      this.#waiters.queueChanged(key)
      this.#watchers.keyChanged(key)
    }
  }

  /** Called when every database has applied these transactions, so that the next holders of their keys may continue. */
  settled(ids: readonly TransactionId[]): void {
    if (!this.#waiters.isHeldUp) return
    const { space } = this.#context
    for (const key of new Set(ids.flatMap((id) => recordOf(space, id)?.under ?? []))) this.#waiters.queueChanged(key)
  }

  #enter({ ttlMs, process }: Enter, owner: OwnerName, replyTo: ReplyAddress): void {
    const { publisher, propose } = this.#context
    const client = { owner, inbox: replyTo.inbox, ttlMs, ...(process && { process }) }
    propose({ kind: 'enter', ...client, clockUs: this.#clockUs }).then((applied) => {
      const session = applied.kind === 'entered' ? applied.session : undefined
      if (session === undefined) {
        const message = `The group has ${maxSessions} clients with leases, or ${maxSessionsOfOwner} of ${owner}, which is the limit (not configurable). Connect once per process, and close the client when the process ends.`
        publisher.reply(replyTo, { type: 'failure', code: 'overloaded', message })
        return
      }
      if (this.#context.isStopped) return
      this.#timeouts.set(session, { ttlMs, silentMs: 0 })
      this.#startTimer()
      publisher.reply(replyTo, { type: 'entered', session })
    }, unanswered)
  }

  #stay({ session, leaves, releases }: Stay, owner: OwnerName, replyTo: ReplyAddress): void {
    const { space, publisher, afterLeadershipCheck } = this.#context
    const isOwn = sessionOf(space, session)?.owner === owner
    const answer = (): void => {
      if (this.#ending.has(session)) return
      const isOver = sessionOf(space, session)?.owner !== owner
      const tokens = isOver ? undefined : claimsOfSession(space, session).map(({ token }) => token)
      publisher.reply(replyTo, { type: 'stayed', session, isOver, ...(tokens && { tokens }) })
    }
    if (isOwn) this.#resetSilence(session)
    if (isOwn && releases !== undefined) this.#releases.take(session, releases, replyTo)
    else if (isOwn && leaves) this.#end([session]).then(answer, unanswered)
    else afterLeadershipCheck(answer)
  }

  #act({ session, n, deeds: operations }: Act, owner: OwnerName, replyTo: ReplyAddress): void {
    const { space, publisher, propose, afterLeadershipCheck } = this.#context
    const replyOver = (): void => publisher.reply(replyTo, { type: 'stayed', session, isOver: true })
    if (sessionOf(space, session)?.owner !== owner) {
      afterLeadershipCheck(() => sessionOf(space, session)?.owner !== owner && replyOver())
      return
    }
    this.#resetSilence(session)
    this.#releases.record()
    propose({ kind: 'act', session, n, deeds: operations, clockUs: this.#clockUs }).then((applied) => {
      if (applied.kind !== 'acted') return
      const { acted } = applied
      if (acted.kind === 'over') replyOver()
      if (acted.kind !== 'done') return
      publisher.reply(replyTo, { type: 'acted', session, n, done: acted.done })
      for (const operation of operations)
        if (operation.kind === 'release') this.#waiters.claimReleased(operation.place, operation.token)
      this.changed(acted.changed)
    }, unanswered)
  }

  /** Starts to measure silence, if there are sessions or watchers. */
  #startTimer(): void {
    const { clock, isStopped } = this.#context
    const isIdle = this.#timeouts.size === 0 && this.#watchers.isEmpty
    if (isStopped || this.#timer !== undefined || isIdle) return
    this.#tickedAtMs = clock.nowMs()
    this.#timer = clock.after(tickMs, () => {
      this.#timer = undefined
      this.#tick()
      this.#startTimer()
    })
  }

  get #clockUs(): number {
    return Math.round(this.#context.clock.wallMs() * 1_000)
  }

  #resetSilence(session: Revision): void {
    const timeout = this.#timeouts.get(session)
    if (timeout !== undefined) timeout.silentMs = 0
  }

  /**
   * Adds the time since the last tick to each session's silence, but no more than two ticks. A leader that was paused
   * could not receive anything during the pause, so it must not end sessions because of that silence (rule R19).
   */
  #tick(): void {
    const { clock, observe } = this.#context
    const elapsedMs = Math.min(clock.nowMs() - this.#tickedAtMs, 2 * tickMs)
    const expired: Revision[] = []
    let claims = 0
    for (const [session, timeout] of this.#timeouts) {
      timeout.silentMs += elapsedMs
      if (timeout.silentMs <= ttlFactor * timeout.ttlMs || this.#ending.has(session)) continue
      claims += 1 + (sessionOf(this.#context.space, session)?.claims ?? 0)
      if (expired.length === 0 || claims <= maxEndedAtOnce) expired.push(session)
    }
    if (expired.length > 0) {
      this.#end(expired).then((keys) => {
        if (keys.length > 0) observe({ kind: 'silenced', places: keys })
      }, unanswered)
    }
    this.#probe()
    this.#ticks += 1
    if (this.#ticks % ticksPerPruning !== 0) return
    this.#waiters.prune()
    this.#watchers.prune()
  }

  /** Ends sessions, and returns the keys on which they had claims. */
  async #end(sessions: readonly Revision[]): Promise<readonly Key[]> {
    for (const session of sessions) this.#ending.add(session)
    try {
      const keys = await this.#endInLog({ kind: 'end', sessions, clockUs: this.#clockUs })
      for (const session of sessions) this.#timeouts.delete(session)
      return keys
    } finally {
      for (const session of sessions) this.#ending.delete(session)
    }
  }

  /**
   * Ends released claims. The clients that released them already know, so only the next holders and the watchers are
   * notified.
   */
  async #endReleased(claims: readonly Released[]): Promise<void> {
    this.#waiters.beforeRelease(claims)
    const applied = await this.#context.propose({ kind: 'end', sessions: [], claims, clockUs: this.#clockUs })
    for (const { place: key, token } of claims) this.#waiters.claimReleased(key, token)
    this.changed(applied.kind === 'changed' ? applied.keys : [])
  }

  async #endInLog(command: CommandOf<'end'>): Promise<readonly Key[]> {
    const applied = await this.#context.propose(command)
    const keys = applied.kind === 'changed' ? applied.keys : []
    this.#claimsLost(keys)
    return keys
  }

  /** Called when claims on these keys have ended without being released by their clients. */
  #claimsLost(keys: readonly Key[]): void {
    for (const key of keys) this.#waiters.claimsLost(key)
    this.changed(keys)
  }

  /**
   * Probes the clients whose quick claims block other clients, and ends those claims if the client is not connected
   * (rule R19).
   */
  #probe(): void {
    const quick = this.#waiters.quickHolders
    const probed = new Set(quick.map(([, { session }]) => session))
    for (const session of this.#reachability.keys()) if (!probed.has(session)) this.#reachability.delete(session)
    const gone = new Set<Revision>()
    for (const session of probed) {
      const reachability = this.#reachability.get(session) ?? { hasNoResponders: false, missedProbes: 0 }
      reachability.missedProbes = reachability.hasNoResponders ? reachability.missedProbes + 1 : 0
      this.#reachability.set(session, reachability)
      if (reachability.missedProbes < goneAfterTicks) this.#sendProbe(session, reachability)
      else {
        gone.add(session)
        this.#reachability.delete(session)
      }
    }
    const claims = quick
      .filter(([, { session }]) => gone.has(session))
      .map(([key, { token }]) => ({ place: key, token }))
    if (claims.length > 0)
      this.#endInLog({ kind: 'end', sessions: [], claims, clockUs: this.#clockUs }).catch(unanswered)
  }

  #sendProbe(session: Revision, reachability: Reachability): void {
    const { space, world, subjects, group, self } = this.#context
    const inbox = sessionOf(space, session)?.inbox
    if (inbox === undefined) return
    reachability.hasNoResponders = false
    const packet = encodePacket({ request: 0, message: { type: 'stayed', session, isOver: false } })
    world.bus.publish(answerSubject(inbox, { kind: 'replica', group, replica: self }), packet, {
      // No reply is expected. The NATS server uses this subject to report that the probe had no receiver.
      replyTo: subjects.vote(group, logParticipant),
      onNoResponders: () => {
        reachability.hasNoResponders = true
      },
    })
  }

  /**
   * Refuses the request and returns true if the group's format is too old for it. The reply needs a leadership check,
   * because another leader may have raised the format.
   */
  #refuseIfFormatTooOld(replyTo: ReplyAddress): boolean {
    const { space, publisher, afterLeadershipCheck } = this.#context
    const isTooOld = (): boolean => formatOf(space) < coordinatingFormat
    if (!isTooOld()) return false
    const message = `Locks, elections, settings and instance lists need a group of format ${coordinatingFormat}: once all its replicas run this release, run verdict group upgrade.`
    afterLeadershipCheck(() => {
      if (isTooOld()) publisher.reply(replyTo, { type: 'failure', code: 'needs-upgrade', message })
    })
    return true
  }
}

import {
  cutReason,
  describeError,
  encodePayload,
  type GroupId,
  type LocalParticipant,
  maxDeferredBytes,
  maxDeferredInputBytes,
  type ParticipantName,
  type PassedCall,
  type Payload,
  parseGroupId,
  type Reason,
  reasonCodes,
} from '@verdict/protocol'
import { bytesOfCall, type CallPassing, currentContext, withKeeperName } from '@verdict/protocol/internal'
import { inRootContext } from '@verdict/runtime/internal'
import type { DeferredCallStore, NewCall } from '../contract/deferred-call-store.ts'
import type { Destination } from '../core/job-types.ts'
import { WakeTimer } from '../wake-timer.ts'
import { noGroup } from './core/cron.ts'
import {
  advanceRelay,
  isRelayIdle,
  newRelayState,
  type RelayEffect,
  type RelayEvent,
  type RelayResult,
  type RelayState,
  relayWakeAtMs,
} from './core/relay.ts'
import type { CallsForOthers, OutboxContext } from './host.ts'

/** Limit on the participants that one look finds. */
const maxDestinations = 1_000

/** How long the first call for another participant waits for the client that will pass it on. NATS may refuse that, and the group be silent. */
const connectMs = 1_000

/** How long a client waits for a silent group until it is given up. The next transaction connects another one. */
const giveUpMs = 10_000

/** Limit on the clients, one for each group. A namespace has few. */
const maxClients = 8

/** Transactions that pass calls on at the same time, each to another participant, and at most a quarter of the resource's branches. As many slow ones may be open besides. */
const maxAtOnce = 8

/** How long a stop waits for transactions that pass calls on. What becomes of them is in the rows. */
const closeMs = 2_000

interface Connecting {
  readonly passing: Promise<CallPassing>
  readonly sinceMs: number
}

type Connected =
  | { readonly kind: 'connected'; readonly passing: CallPassing }
  | { readonly kind: 'barred' | 'unconnected'; readonly reason: Reason }

/**
 * Connects a client in the name of the participant.
 * @param group the name of the group that decides the transactions. Undefined for the default one
 * @param signal ends the waiting for it
 */
export type ConnectPassing = (group: string | undefined, signal: AbortSignal) => Promise<CallPassing>

/** What `Relay` needs besides the context. */
export interface RelayOptions {
  /** The participant of the instance, whose database has the calls. */
  readonly own: LocalParticipant<object>
  /** Undefined if this process has no client. Then no calls are kept for others. */
  readonly connect: ConnectPassing | undefined
  /** The groups whose calls the instance makes and passes on (rule R32). */
  readonly groups: () => readonly GroupId[]
}

/**
 * Passes on the deferred calls that this store keeps for other participants (rule R31). Drives `core/relay.ts`. Each transaction deletes the calls
 * here and has the called participant keep them, so no other record of them is needed.
 */
export class Relay implements CallsForOthers {
  readonly #context: OutboxContext
  readonly #store: DeferredCallStore | undefined
  readonly #options: RelayOptions
  readonly #state: RelayState
  readonly #connecting = new Map<GroupId, Connecting>()
  readonly #stopped = new AbortController()
  /** The arguments of the calls that run code of this class, while they are under way. */
  readonly #works = new Set<string>()
  readonly #timer: WakeTimer
  /** How long the first call for another participant had been due at the last look, in ms. 0 if there was none. */
  dueForMs = 0
  #hasStarted = false
  #hasPassed = false

  constructor(context: OutboxContext, options: RelayOptions) {
    this.#context = context
    this.#timer = new WakeTimer(context.world.clock, () => this.#apply({ kind: 'woke' }))
    this.#options = options
    this.#store = context.facts.calls
    const atOnce = Math.max(1, Math.min(maxAtOnce, Math.floor(context.facts.capacity / 4)))
    this.#state = newRelayState(context.world.clock.nowMs(), atOnce)
  }

  /** Whether no transaction passes calls on, and no look for some is under way. */
  get isIdle(): boolean {
    return isRelayIdle(this.#state)
  }

  /** Passes on all that waits now, whatever failed before. For tests. */
  hurry(): void {
    this.#apply({ kind: 'hurried' })
  }

  /** Whether calls were passed on since it was last asked. For tests, which then wait for the called participants. */
  hasPassed(): boolean {
    const hasPassed = this.#hasPassed
    this.#hasPassed = false
    return hasPassed
  }

  start(): void {
    // Such an instance leaves deferred calls to others, also those that are passed on: its process may sleep once it has answered.
    if (this.#context.settings.callsAtOnce === 0) return
    this.#hasStarted = true
    this.#apply({ kind: 'woke' })
  }

  /** NATS may not let the participant begin transactions. The caller learns of it at once, and not when the call fails to arrive. */
  async refusal(group: GroupId): Promise<Reason | undefined> {
    const connected = await this.#connected(group)
    // While the group does not reply it is not known, and the calls are kept.
    return connected.kind === 'barred' ? connected.reason : undefined
  }

  kept(group: GroupId, calls: readonly NewCall[]): void {
    const called = new Set(calls.flatMap((call) => call.called ?? []))
    const found = [...called].map((one): Destination => ({ called: one, group }))
    if (found.length > 0) this.#apply({ kind: 'kept', found })
  }

  /** Begins no further transaction but for what this instance keeps itself. */
  stop(): void {
    this.#timer.cancel()
    this.#apply({ kind: 'draining' })
  }

  /** Whether a call with these arguments runs code that passes calls on. An instance that stops takes no other. */
  isRelaying(args: Payload): boolean {
    return this.#works.has(textOf(args))
  }

  /** The participant, as the client that passes calls on sees it. */
  get #own(): LocalParticipant<object> {
    const { own } = this.#options
    return {
      name: own.name,
      accept: (work) => {
        const local = own.accept(work)
        const args = textOf(encodePayload(local.key, 'The key of local code'))
        this.#works.add(args)
        const giveUp = (): void => {
          this.#works.delete(args)
          local.giveUp()
        }
        return { ...local, giveUp }
      },
    }
  }

  /** Disconnects. Waits briefly for transactions that still run. */
  async close(): Promise<void> {
    this.#apply({ kind: 'stopped' })
    this.#stopped.abort()
    const late = Promise.withResolvers<void>()
    const timer = this.#context.world.clock.after(closeMs, late.resolve)
    const closing = [...this.#connecting.values()].map(async ({ passing }) => {
      await (await passing.catch(() => undefined))?.close()
    })
    await Promise.race([Promise.all(closing), late.promise])
    timer.cancel()
  }

  #apply(event: RelayEvent): void {
    if (!this.#hasStarted || this.#context.callsForOthers === undefined) return
    const effects = advanceRelay(this.#state, event, this.#context.world.clock.nowMs())
    for (const effect of effects) void inRootContext(() => this.#perform(effect))
    this.#timer.setTo(relayWakeAtMs(this.#state))
  }

  async #perform(effect: RelayEffect): Promise<void> {
    switch (effect.kind) {
      case 'look':
        this.#apply({ kind: 'looked', found: await this.#look() })
        this.#context.changed()
        return
      case 'report':
        this.#context.emit({
          kind: 'failed',
          what: `passing deferred calls on to ${effect.to.called}`,
          error: new Error(effect.reason.message),
        })
        return
      case 'ask': {
        const end = await this.#ask(effect.to).catch(unexpected)
        this.#apply(end === undefined ? { kind: 'replied', to: effect.to } : { kind: 'ended', to: effect.to, end })
        this.#context.changed()
        return
      }
      case 'pass':
        this.#apply({ kind: 'ended', to: effect.to, end: await this.#pass(effect).catch(unexpected) })
        this.#context.changed()
    }
  }

  async #look(): Promise<readonly Destination[]> {
    try {
      const found = (await this.#store?.destinations(this.#options.groups(), maxDestinations)) ?? []
      this.dueForMs = Math.max(0, ...found.map(({ dueForMs }) => dueForMs))
      return found.map(({ called, group }) => ({ called, group }))
    } catch (error) {
      this.#context.emit({ kind: 'failed', what: 'looking for calls to pass on', error })
      return []
    }
  }

  /** Asks whether an instance of the destination accepts calls. Returns undefined if one does. */
  async #ask(to: Destination): Promise<RelayResult | undefined> {
    const connected = await this.#connected(to.group)
    if (connected.kind !== 'connected') return { kind: 'refused', reason: connected.reason }
    return await connected.passing.ask?.(to.called)
  }

  async #pass({ to, limit, skip }: Extract<RelayEffect, { kind: 'pass' }>): Promise<RelayResult> {
    let count = 0
    let isMore = false
    const take = async (): Promise<readonly PassedCall[]> => {
      const session = currentContext().operation?.branch?.session
      if (session === undefined || this.#store === undefined)
        throw new Error('Broken invariant: calls are passed on outside of a branch.')
      const calls = await this.#store.take(session, { ...to, limit, skip, maxBytes: maxDeferredBytes })
      const bytes = calls.reduce((sum, call) => sum + bytesOfCall(call), 0)
      count = calls.length
      isMore = count >= limit || bytes + maxDeferredInputBytes > maxDeferredBytes
      const { participant } = this.#context
      return calls.map((call) => (call.undo ? { ...call, undo: withKeeperName(call.undo, participant) } : call))
    }
    const connected = await this.#connected(to.group)
    if (connected.kind !== 'connected') return { kind: 'refused', reason: connected.reason }
    const end = await connected.passing.pass({ from: this.#own, to: to.called, asksFirst: false, take })
    if (end.kind !== 'passed') return end
    this.#hasPassed ||= count > 0
    return { ...end, isMore }
  }

  /** Waits briefly for the client of a group. Later calls do not wait for a group that is silent. */
  async #connected(group: GroupId): Promise<Connected> {
    const { world, participant } = this.#context
    const { passing, sinceMs } = this.#connect(group)
    const late = Promise.withResolvers<Connected>()
    const timer = world.clock.after(Math.max(0, sinceMs + connectMs - world.clock.nowMs()), () =>
      late.resolve({ kind: 'unconnected', reason: unconnected(group) }),
    )
    const connected = passing.then(
      (client): Connected => ({ kind: 'connected', passing: client }),
      (error: unknown): Connected =>
        isPermissionError(error)
          ? { kind: 'barred', reason: mayNotPassOn(participant, error) }
          : { kind: 'unconnected', reason: unconnected(group, error) },
    )
    try {
      return await Promise.race([connected, late.promise])
    } finally {
      timer.cancel()
    }
  }

  /** The client for the transactions of a group. After a failure the next call connects anew: the permission may have been given since. */
  #connect(group: GroupId): Connecting {
    const known = this.#connecting.get(group)
    if (known !== undefined) return known
    const { connect } = this.#options
    if (connect === undefined)
      throw new Error('Broken invariant: calls are kept for others, and nothing passes them on.')
    const { clock } = this.#context.world
    const [oldest] = this.#connecting
    if (oldest !== undefined && this.#connecting.size >= maxClients) {
      this.#connecting.delete(oldest[0])
      void oldest[1].passing.then((client) => client.close()).catch(() => undefined)
    }
    const silent = new AbortController()
    const timer = clock.after(giveUpMs, () => silent.abort())
    const signal = AbortSignal.any([this.#stopped.signal, silent.signal])
    // What schedules of a store without a group have deferred belongs to none.
    const name = group === noGroup ? undefined : parseGroupId(group).name
    const passing = inRootContext(() => connect(name, signal)).finally(() => timer.cancel())
    const connecting = { passing, sinceMs: clock.nowMs() }
    this.#connecting.set(group, connecting)
    passing.catch(() => {
      if (this.#connecting.get(group) === connecting) this.#connecting.delete(group)
    })
    return connecting
  }
}

/** An unexpected error must not leave a destination waiting forever. */
function unexpected(error: unknown): RelayResult {
  const reason = cutReason({ code: reasonCodes.clientAborted, message: describeError(error), retryable: true })
  return { kind: 'refused', reason }
}

function textOf(args: Payload): string {
  return Buffer.from(args).toString('latin1')
}

/** NATS refuses a subject that clients need. */
function isPermissionError(error: unknown): error is Error {
  const { code }: { readonly code?: unknown } = Object(error)
  return code === 'may-not-listen' || code === 'may-not-publish'
}

function unconnected(group: GroupId, error?: unknown): Reason {
  const message = error === undefined ? `The group ${parseGroupId(group).name} does not reply.` : describeError(error)
  return cutReason({ code: reasonCodes.unreachable, message, retryable: true })
}

function mayNotPassOn(participant: ParticipantName, { message }: Error): Reason {
  return cutReason({
    code: reasonCodes.mayNotPassOn,
    message: `${participant} cannot store deferred calls for other participants, because it is not permitted to begin transactions. Give its NATS user the permissions that \`verdict group permissions --participants ${participant} --clients ${participant}\` prints. ${message}`,
    retryable: true,
  })
}

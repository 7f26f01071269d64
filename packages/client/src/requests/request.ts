import { type Answer, type Answerer, maxBudgetMs, type Reason, type Request, reasonCodes } from '@verdict/protocol'
import type { Timer, World } from '@verdict/runtime'
import type { CostCounter } from '../core/cost.ts'
import { advanceResending, newResending, type ResendEvent, type ResendTiming, resendWakeAtMs } from '../core/resend.ts'
import type { Inbox } from './inbox.ts'

/** Rounds a duration, and limits it to what a message may carry. */
export function wholeMs(ms: number): number {
  return Math.min(maxBudgetMs, Math.max(0, Math.round(ms)))
}

/** If a timer fires later than this, the process was suspended. A busy event loop is not that late. */
const suspendedAfterMs = 1_000

/**
 * What a reply means for its request: `answer` ends it, `again` retries, `underway` says that a reply will follow, `noted` only counts. Undefined if
 * it belongs to another request.
 */
export type ReplyMeaning<T> =
  | { readonly kind: 'answer'; readonly value: T }
  | { readonly kind: 'again' | 'underway' | 'noted' }
  | undefined

/** One attempt to send a request. */
export interface SendAttempt {
  readonly nowMs: number
  /** 1 for the first attempt. */
  readonly attempt: number
  /** Whether NATS has reported no responders for the attempt before. */
  readonly hasNoResponders: boolean
}

/** A request that is sent until it has a reply. */
export interface RequestSpec<T> {
  readonly subject: string | ((sending: SendAttempt) => string)
  /** Whether the present attempt has its reply at once or never, so that a short silence is an answer. */
  readonly isBrief?: () => boolean
  /** Makes the message for each attempt, since the rest of the budget shrinks. */
  readonly message: (sending: SendAttempt) => Request
  /** Called with the number of the request once its first attempt is on its way, so that it can no longer fail without a doubt. It must not throw. */
  readonly onFirstSent?: ((request: number) => void) | undefined
  /** Whether the request went to this sender. Replies of others are ignored (rule R15). */
  readonly from: (answerer: Answerer) => boolean
  readonly read: (message: Answer, answerer: Answerer) => ReplyMeaning<T>
  /** Called for each attempt that had no responders. An `answer` ends the request. */
  readonly readNoResponders?: (() => ReplyMeaning<T>) | undefined
  /** Whether to give up after a reply that cannot be read, and would be repeated as it is, or after a missing NATS permission. */
  readonly answersOnce?: boolean
  /** Whether the request is about an outcome. Then it is sent once more after the process was suspended, although its deadline has passed. */
  readonly concernsOutcome?: boolean
  /** It is read for each event, so it may change. */
  readonly timing: ResendTiming
  /** By the world's monotonic clock. */
  readonly deadlineMs: number
  readonly signal?: AbortSignal | undefined
  /** Called with whether NATS has reported no responders for the last attempt. */
  readonly onResponderStatus?: ((hasNoResponders: boolean) => void) | undefined
  /** Counts messages that are sent and received. */
  readonly costs?: CostCounter | undefined
}

export type RequestResult<T> =
  | { readonly kind: 'answered'; readonly value: T }
  | ({ readonly kind: 'gaveUp' } & NoReply)

export interface NoReply {
  readonly why: 'no-answer' | 'unreachable' | 'cancelled'
  /** Set if a reply could not be read, or a NATS permission is missing. */
  readonly unusableReply?: Reason | undefined
}

/** Removes the full stop, so that a message can be part of a sentence. */
export function withoutPeriod(message: string): string {
  return message.replace(/\.$/, '')
}

/**
 * Sends a request until it has a reply or its deadline has passed. Rejects with the error of the first attempt.
 * @throws ClientError `overloaded`
 */
export function request<T>({ clock, random }: World, inbox: Inbox, spec: RequestSpec<T>): Promise<RequestResult<T>> {
  const { subject, isBrief, message, from, read, answersOnce, deadlineMs, signal, onResponderStatus, costs } = spec
  let mayBeLate = spec.concernsOutcome === true
  const sinceMs = clock.nowMs()
  const { promise, resolve } = Promise.withResolvers<RequestResult<T>>()
  const state = newResending(deadlineMs)
  let timer: Timer | undefined

  const onReply = (answerer: Answerer, answer: Answer): boolean => {
    if (!from(answerer)) return false
    const taken = read(answer, answerer)
    if (taken !== undefined) costs?.count(1)
    if (taken?.kind === 'answer') complete({ kind: 'answered', value: taken.value })
    else if (taken !== undefined && taken.kind !== 'noted')
      advance({ kind: taken.kind === 'again' ? 'postponed' : 'underway' })
    return taken !== undefined
  }
  const requestNumber = inbox.open({
    onReply,
    onUnreadable: (answerer, reason) => {
      if (answersOnce && from(answerer)) complete({ kind: 'gaveUp', why: 'no-answer', unusableReply: reason })
    },
    onNoResponders: () => {
      const taken = spec.readNoResponders?.()
      if (taken?.kind === 'answer') complete({ kind: 'answered', value: taken.value })
      else advance({ kind: 'unreachable' })
    },
    onReconnected: () => advance({ kind: 'reconnected' }),
    onRefused: ({ message: why }, isFirst) => {
      // If a permission is taken away later, an earlier attempt may have been delivered.
      const isHopeless = answersOnce && isFirst && !state.over
      const reason = { code: reasonCodes.unreachable, message: why, retryable: true }
      if (isHopeless) complete({ kind: 'gaveUp', why: 'unreachable', unusableReply: reason })
    },
  })
  const gaveUp = (why: NoReply['why']): RequestResult<T> => {
    // A caller that cancels does not need the reason of a missing reply.
    return {
      kind: 'gaveUp',
      why,
      unusableReply: why === 'cancelled' ? undefined : inbox.undecodableSince(sinceMs, from),
    }
  }

  const complete = (response: RequestResult<T>): void => {
    state.over = true
    timer?.cancel()
    inbox.close(requestNumber)
    signal?.removeEventListener('abort', cancel)
    resolve(response)
  }
  const cancel = (): void => complete(gaveUp('cancelled'))

  const send = (to: string, sending: SendAttempt): void => {
    try {
      inbox.send(requestNumber, to, message(sending), sending.attempt === 1)
    } catch (error) {
      // Only a failed first attempt proves that the request was not delivered. Later failures count as lost messages.
      if (sending.attempt === 1) throw error
    }
    if (sending.attempt === 1) spec.onFirstSent?.(requestNumber)
  }

  const advance = (event: ResendEvent): void => {
    const spread = random.fraction()
    const { timing } = spec
    for (const effect of advanceResending(state, event, clock.nowMs(), spread, timing)) {
      if (effect.kind === 'giveUp') complete(gaveUp(effect.why))
      else {
        const sending = { nowMs: clock.nowMs(), attempt: state.sent, hasNoResponders: effect.hasNoResponders }
        const to = typeof subject === 'string' ? subject : subject(sending)
        costs?.count(1)
        if (isBrief?.()) advanceResending(state, { kind: 'brief' }, clock.nowMs(), spread, timing)
        send(to, sending)
      }
    }
    if (state.over) return
    onResponderStatus?.(state.hasNoResponders)
    timer?.cancel()
    const wakeAtMs = resendWakeAtMs(state)
    timer = clock.after(Math.max(0, wakeAtMs - clock.nowMs()), () => {
      const wasSuspended = mayBeLate && clock.nowMs() - wakeAtMs > suspendedAfterMs
      if (wasSuspended) mayBeLate = false
      advance({ kind: wasSuspended ? 'resumed' : 'timer' })
    })
  }

  if (signal?.aborted) cancel()
  else {
    signal?.addEventListener('abort', cancel)
    try {
      advance({ kind: 'begun' })
    } catch (error) {
      inbox.close(requestNumber)
      signal?.removeEventListener('abort', cancel)
      return Promise.reject(error instanceof Error ? error : new Error(String(error)))
    }
  }
  return promise
}

/** When a request is sent again, and when the client gives up before the deadline. All in milliseconds. */
export interface ResendTiming {
  /** Pause before the second attempt. It doubles up to `maxResendMs`. */
  readonly resendMs: number
  readonly maxResendMs: number
  /** Pause after NATS has reported no responders. It doubles up to `maxResendMs`. */
  readonly unreachableMs: number
  /** The client gives up after NATS has reported no responders for this long. */
  readonly unreachableTimeoutMs: number
}

/**
 * A call may wait seconds for locks, so a missing reply does not mean that the call was lost. `unreachableTimeoutMs` is
 * long enough for a participant to restart.
 */
export const firstCallTiming: ResendTiming = {
  resendMs: 400,
  maxResendMs: 5_000,
  unreachableMs: 100,
  unreachableTimeoutMs: 4_000,
}

/** Returns a timing that keeps resending until the deadline, even while no receiver is connected. */
export function persistentTiming(resendMs: number, maxResendMs = 2_000): ResendTiming {
  return { resendMs, maxResendMs, unreachableMs: 50, unreachableTimeoutMs: Infinity }
}

/**
 * An instance counts as gone after it has had no subscription for this long. Reconnecting to another NATS server takes
 * only a fraction of a second.
 */
export const goneAfterMs = 1_000

/**
 * The timeout is short, because a lost instance never returns, and the transaction's other branches hold their locks in
 * the meantime.
 */
export const laterCallTiming: ResendTiming = { ...firstCallTiming, unreachableTimeoutMs: goneAfterMs }

/** The timeout of a brief attempt, which is one that is answered immediately if at all. */
const briefTimeoutMs = 200

/** Extra time for a request whose deadline passed while the process was suspended. */
const afterSuspensionMs = 2_000

/** After a reconnect, resends are spread randomly over this period. */
const reconnectSpreadMs = 300

/**
 * The longest pause between checks that a request is still being processed. It limits how long a dead instance goes
 * unnoticed.
 */
const maxUnderwayPauseMs = 1_000

/** The resend state of one request, as plain data. */
export interface Resending {
  deadlineMs: number
  sent: number
  resendAtMs: number
  /** When the current series of attempts without responders began. */
  unreachableSinceMs: number | undefined
  /** Attempts in a row without responders. */
  unreachable: number
  /** Whether NATS has reported no responders for the last attempt. */
  hasNoResponders: boolean
  over: boolean
}

export type ResendEvent =
  | { readonly kind: 'begun' }
  /** NATS has reported no responders. That is a hint, not a proof. */
  | { readonly kind: 'unreachable' }
  /** The receiver replied that the client should try again. */
  | { readonly kind: 'postponed' }
  /** The last attempt is answered immediately if at all, so it needs only a short timeout. */
  | { readonly kind: 'brief' }
  /** An instance is processing the request, and will reply. */
  | { readonly kind: 'underway' }
  | { readonly kind: 'timer' }
  /**
   * The timer fired far too late: the process was suspended. Its connection may have been closed meanwhile, and a reply
   * lost.
   */
  | { readonly kind: 'resumed' }
  /** The connection has been restored. Messages that were in flight are lost. */
  | { readonly kind: 'reconnected' }

export type ResendEffect =
  /** `hasNoResponders` refers to the previous attempt. */
  | { readonly kind: 'send'; readonly hasNoResponders: boolean }
  | { readonly kind: 'giveUp'; readonly why: 'no-answer' | 'unreachable' }

export function newResending(deadlineMs: number): Resending {
  return {
    deadlineMs,
    sent: 0,
    resendAtMs: 0,
    unreachableSinceMs: undefined,
    unreachable: 0,
    hasNoResponders: false,
    over: false,
  }
}

/**
 * Applies an event to `state`, and returns the effects. `spread` is a random number in [0, 1) that lengthens pauses by
 * up to 50%, so that clients that lost the same server do not all retry at once.
 */
export function advanceResending(
  state: Resending,
  event: ResendEvent,
  nowMs: number,
  spread: number,
  timing: ResendTiming,
): ResendEffect[] {
  if (state.over) return []
  const pause = (ms: number): number => Math.min(ms, timing.maxResendMs) * (1 + spread / 2)
  switch (event.kind) {
    case 'begun':
      return send(state, nowMs, pause(timing.resendMs))
    case 'unreachable':
      if (state.hasNoResponders) return []
      state.hasNoResponders = true
      state.unreachableSinceMs ??= nowMs
      if (nowMs - state.unreachableSinceMs >= timing.unreachableTimeoutMs) return giveUp(state)
      state.resendAtMs = Math.min(
        state.resendAtMs,
        nowMs + pause(timing.unreachableMs * 2 ** state.unreachable),
        state.unreachableSinceMs + timing.unreachableTimeoutMs, // the last attempt comes before the time-out
      )
      state.unreachable += 1
      return []
    case 'postponed':
      resetUnreachable(state)
      state.resendAtMs = Math.min(state.resendAtMs, nowMs + pause(timing.resendMs))
      return []
    case 'brief':
      state.resendAtMs = nowMs + pause(briefTimeoutMs)
      return []
    case 'underway':
      resetUnreachable(state)
      state.resendAtMs = nowMs + pause(Math.min(pauseAfter(state.sent, timing), maxUnderwayPauseMs))
      return []
    case 'resumed':
      state.deadlineMs = Math.max(state.deadlineMs, nowMs + afterSuspensionMs)
      return send(state, nowMs, pause(timing.resendMs))
    case 'reconnected':
      state.resendAtMs = Math.min(state.resendAtMs, nowMs + reconnectSpreadMs * spread)
      return []
    case 'timer':
      if (nowMs >= state.deadlineMs) return giveUp(state)
      if (nowMs < state.resendAtMs) return []
      // An instance may have received the last attempt, and be slow.
      if (!state.hasNoResponders) resetUnreachable(state)
      return send(state, nowMs, pause(pauseAfter(state.sent + 1, timing)))
  }
}

/** Returns when the next `timer` event is due. */
export function resendWakeAtMs(state: Resending): number {
  return Math.min(state.resendAtMs, state.deadlineMs)
}

function pauseAfter(attempt: number, { resendMs }: ResendTiming): number {
  return resendMs * 2 ** (attempt - 1)
}

function send(state: Resending, nowMs: number, pauseMs: number): ResendEffect[] {
  const { hasNoResponders } = state
  state.sent += 1
  state.hasNoResponders = false
  state.resendAtMs = nowMs + pauseMs
  return [{ kind: 'send', hasNoResponders }]
}

function resetUnreachable(state: Resending): void {
  state.unreachableSinceMs = undefined
  state.unreachable = 0
}

function giveUp(state: Resending): ResendEffect[] {
  state.over = true
  return [{ kind: 'giveUp', why: state.hasNoResponders ? 'unreachable' : 'no-answer' }]
}

/** When a request is sent again, and when the client gives up before the deadline. All in milliseconds. */
export interface ResendTiming {
  /** Pause before the second attempt. It doubles up to `maxResendMs`. */
  readonly resendMs: number
  readonly maxResendMs: number
  /** Pause after NATS has reported no responders. It doubles up to `maxResendMs`. */
  readonly unreachableMs: number
  /** How long there may be no responders until the client gives up. */
  readonly unreachableTimeoutMs: number
}

/**
 * A call may wait for locks for seconds, so a missing reply does not mean that it is lost. A participant that restarts is back before
 * `unreachableTimeoutMs`.
 */
export const firstCallTiming: ResendTiming = {
  resendMs: 400,
  maxResendMs: 5_000,
  unreachableMs: 100,
  unreachableTimeoutMs: 4_000,
}

/** The timing of a request that only its receivers can answer: the client waits for them, however long none is connected. */
export function persistentTiming(resendMs: number, maxResendMs = 2_000): ResendTiming {
  return { resendMs, maxResendMs, unreachableMs: 50, unreachableTimeoutMs: Infinity }
}

/**
 * How long an instance may be without a subscription until it counts as gone. An instance that moves to another NATS server is back within a fraction
 * of a second.
 */
export const goneAfterMs = 1_000

/** An instance that is gone does not come back, and other branches of this transaction block others meanwhile: so the time-out is short. */
export const laterCallTiming: ResendTiming = { ...firstCallTiming, unreachableTimeoutMs: goneAfterMs }

/** How long the reply to a brief request may take. */
const atOnceMs = 200

/** Extra time for a request whose deadline passed while the process was suspended. */
const afterSuspensionMs = 2_000

/** Requests that lost the same connection are sent again spread over this time. */
const reconnectSpreadMs = 300

/**
 * Longest pause before the client asks again whether a request is still being processed. It bounds the time until the death of the instance is
 * noticed.
 */
const maxUnderwayPauseMs = 1_000

/** One request that is sent until it has a reply. Plain data. */
export interface Resending {
  deadlineMs: number
  sent: number
  resendAtMs: number
  /** Since when every attempt had no responders. */
  unreachableSinceMs: number | undefined
  /** Attempts in a row without responders. */
  unreachable: number
  /** Whether NATS has reported no responders for the last attempt. */
  hasNoResponders: boolean
  /** Whether the last attempt has its reply at once or never. */
  brief: boolean
  over: boolean
}

export type ResendEvent =
  | { readonly kind: 'begun' }
  /** NATS has reported no responders. That is a hint, not a proof. */
  | { readonly kind: 'unreachable' }
  /** The reply was "retry". */
  | { readonly kind: 'postponed' }
  /** The last attempt has its reply at once or never. */
  | { readonly kind: 'brief' }
  /** An instance is processing the request, and will reply. */
  | { readonly kind: 'underway' }
  | { readonly kind: 'timer' }
  /** The timer fired far too late: the process was suspended. Its connection may have been closed meanwhile, and a reply lost. */
  | { readonly kind: 'resumed' }
  /** The connection was lost with all messages in flight, and is restored. */
  | { readonly kind: 'reconnected' }

export type ResendEffect =
  /** `hasNoResponders`: NATS has reported no responders for the attempt before. */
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
    brief: false,
    over: false,
  }
}

/**
 * Advances one request in place. `spread` is a random number from [0, 1), which stretches pauses by up to a half. So clients that lost the same
 * server do not all retry at the same time.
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
      // Instances of earlier versions do not subscribe to brief requests. So this counts only if the attempt before had no responders either.
      if (state.brief && state.unreachableSinceMs === undefined) return []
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
      state.brief = true
      state.resendAtMs = nowMs + pause(atOnceMs)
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

/** When the request has to be advanced next. */
export function resendWakeAtMs(state: Resending): number {
  return Math.min(state.resendAtMs, state.deadlineMs)
}

function pauseAfter(sending: number, { resendMs }: ResendTiming): number {
  return resendMs * 2 ** (sending - 1)
}

function send(state: Resending, nowMs: number, pauseMs: number): ResendEffect[] {
  const { hasNoResponders } = state
  state.sent += 1
  state.hasNoResponders = false
  state.brief = false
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

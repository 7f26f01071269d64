// Node's `fetch` is that of undici 8. This file lets it work with an installed undici 6 or 7.
import undici, { type Dispatcher, util } from 'undici'

type Handler = Dispatcher.DispatchHandler

/** Whether the installed undici is older than version 8. */
export const isFetchNewer: boolean = !('Dispatcher1Wrapper' in undici)

/** Where that `fetch` finds the global dispatcher. Before 7.27, undici does not set this key. */
export const newerKey: symbol = Symbol.for('undici.globalDispatcher.2')

/** Returns a handler that a client of the installed undici can call. */
export function forInstalledUndici(handler: Handler): Handler {
  return isFetchNewer && !('onConnect' in handler) ? asLegacyHandler(handler) : handler
}

/** Undici 6 rejects the handlers of undici 8, and early versions of 7 do not give them the raw headers. */
function asLegacyHandler(handler: Handler): Handler {
  let abortRequest: ((reason: Error) => void) | undefined
  let resumeResponse: (() => void) | undefined
  const controller = {
    aborted: false,
    paused: false,
    reason: null as Error | null,
    abort(reason: Error): void {
      Object.assign(controller, { aborted: true, reason })
      abortRequest?.(reason)
    },
    pause(): void {
      controller.paused = true
    },
    resume(): void {
      if (!controller.paused) return
      controller.paused = false
      resumeResponse?.()
    },
  }
  const legacy = {
    onConnect(abort: (reason: Error) => void, context: unknown): void {
      abortRequest = abort
      handler.onRequestStart?.(controller, context)
    },
    onResponseStarted: () => handler.onResponseStarted?.(),
    onHeaders(status: number, rawHeaders: Buffer[], resume: () => void, text: string): boolean {
      resumeResponse = resume
      handler.onResponseStart?.(Object.assign(controller, { rawHeaders }), status, util.parseHeaders(rawHeaders), text)
      return !controller.paused
    },
    onData(bytes: Buffer): boolean {
      handler.onResponseData?.(controller, bytes)
      return !controller.paused
    },
    onComplete: (trailers: Buffer[] | null) => handler.onResponseEnd?.(controller, util.parseHeaders(trailers ?? [])),
    onError: (error: Error) => handler.onResponseError?.(controller, error),
    // A transaction refuses every upgrade, but undici rejects such a request earlier if this method is missing.
    onUpgrade: () => undefined,
  }
  return legacy
}

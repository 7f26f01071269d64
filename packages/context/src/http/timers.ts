// The timers as they were when Verdict was loaded. The fake timers of a user's test do not affect a real socket either.
export const setTimeout: typeof globalThis.setTimeout = globalThis.setTimeout
export const clearTimeout: typeof globalThis.clearTimeout = globalThis.clearTimeout
export const setImmediate: typeof globalThis.setImmediate = globalThis.setImmediate
export const nowMs: () => number = performance.now.bind(performance)

// The process's own timers, taken when this module loads, so that fake timers of a user's test do not stop anything
// here.

export const setTimeout: typeof globalThis.setTimeout = globalThis.setTimeout

export const clearTimeout: typeof globalThis.clearTimeout = globalThis.clearTimeout

export const setInterval: typeof globalThis.setInterval = globalThis.setInterval

export const clearInterval: typeof globalThis.clearInterval = globalThis.clearInterval

export const setImmediate: typeof globalThis.setImmediate = globalThis.setImmediate

export const queueMicrotask: typeof globalThis.queueMicrotask = globalThis.queueMicrotask

/** Monotonic milliseconds since an arbitrary start. */
export const nowMs: () => number = performance.now.bind(performance)

/** Milliseconds since the Unix epoch. */
export const wallMs: () => number = Date.now

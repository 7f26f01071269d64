/**
 * With `STALL_MS=150`, blocks each test process for up to that long at random moments, to reveal tests that depend on
 * the machine's speed.
 */
const longestMs = Number(process.env['STALL_MS'] ?? 0)
if (!Number.isFinite(longestMs) || longestMs < 0)
  throw new Error(`STALL_MS is "${process.env['STALL_MS']}": expected a number of milliseconds, such as 150.`)

/** How long a process runs between two stalls, at most. Rarer stalls miss a race that lasts only a few milliseconds. */
const longestRunMs = longestMs / 10

const isStarted = Symbol.for('this process stalls')
const neverSet = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))

// Tests may replace the timers and `Math.random`.
const schedule = setTimeout
const { random } = Math

function stallLater(): void {
  schedule(() => {
    Atomics.wait(neverSet, 0, 0, random() * longestMs)
    stallLater()
  }, random() * longestRunMs).unref()
}

if (longestMs > 0 && !(isStarted in globalThis)) {
  Object.assign(globalThis, { [isStarted]: true })
  stallLater()
}

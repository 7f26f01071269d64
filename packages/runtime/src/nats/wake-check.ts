// A serverless platform freezes a process between requests. A gateway may drop the connection meanwhile without
// notifying either side, and the regular pings would need half a minute to notice that.
import type { NatsConnection } from '@nats-io/transport-node'
import { clearInterval, nowMs, setInterval, setTimeout, wallMs } from '../timers.ts'

/**
 * How often the clocks are read. If the monotonic clock stops during a freeze, the freeze is noticed up to this long
 * after its end.
 */
const tickMs = 1_000

/**
 * The process counts as frozen if it did not run for this long between two ticks. Scheduling delays on a busy machine
 * are shorter.
 */
const frozenMs = 3_000

/**
 * The server has `silentSteps` times `stepMs` to show that it is there. The wait has several steps because the event
 * loop reads the socket between them, so a blocked event loop cannot make a reply look late.
 */
const stepMs = 200
const silentSteps = 5

/** The clocks of the process, in milliseconds. */
export interface Clocks {
  readonly monotonicMs: number
  readonly wallMs: number
  readonly cpuMs: number
}

/**
 * Whether the process was frozen between two readings. Both clocks advance during SIGSTOP and in a frozen container,
 * but only the wall clock does if a virtual machine was paused. CPU time is subtracted, because a process that only
 * computed for a long time has no reason to doubt its connection.
 */
export function wasFrozen(before: Clocks, after: Clocks): boolean {
  const elapsedMs = Math.max(after.monotonicMs - before.monotonicMs, after.wallMs - before.wallMs)
  return elapsedMs - (after.cpuMs - before.cpuMs) >= frozenMs
}

function readClocks(): Clocks {
  const { user, system } = process.cpuUsage()
  return { monotonicMs: nowMs(), wallMs: wallMs(), cpuMs: (user + system) / 1000 }
}

/** All connections share one timer, so that a client and a participant of one process reconnect at the same time. */
const checks = new Set<() => void>()
let ticker: ReturnType<typeof setInterval> | undefined

function startTicker(): ReturnType<typeof setInterval> {
  let last = readClocks()
  return setInterval(() => {
    const before = last
    last = readClocks()
    if (wasFrozen(before, last)) for (const check of checks) check()
  }, tickMs).unref()
}

/** Checks the connection each time that the process wakes from a freeze. Returns a function that ends the checks. */
export function checkAfterFreeze(connection: NatsConnection, isConnected: () => boolean): () => void {
  const check = (): void => {
    if (isConnected()) reconnectIfSilent(connection)
  }
  if (checks.size === 0) ticker = startTicker()
  checks.add(check)
  return () => {
    if (checks.delete(check) && checks.size === 0) clearInterval(ticker)
  }
}

/** The part of a connection that `reconnectIfSilent` uses. */
type Pingable = Pick<NatsConnection, 'flush' | 'stats' | 'reconnect'>

/**
 * Sends a ping, and replaces the connection if the server stays silent. Incoming messages extend the wait, because the
 * reply may be queued behind them. They do not end the wait, because they may have arrived before the connection was
 * dropped.
 */
export function reconnectIfSilent(connection: Pingable): void {
  let isWaiting = true
  const stopWaiting = (): void => {
    isWaiting = false
  }
  connection.flush().then(stopWaiting, stopWaiting) // rejects if the client library has noticed the loss by itself
  const wait = (stepsLeft: number): void => {
    const { inMsgs } = connection.stats()
    setTimeout(() => {
      if (!isWaiting) return
      if (connection.stats().inMsgs !== inMsgs) wait(silentSteps)
      else if (stepsLeft > 1) wait(stepsLeft - 1)
      else connection.reconnect().catch(() => {}) // rejects if the connection is being closed
    }, stepMs).unref()
  }
  wait(silentSteps)
}

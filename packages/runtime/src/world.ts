import type { Bus } from './bus.ts'

/** A timer that can be cancelled. */
export interface Timer {
  /** Cancels the timer. Does nothing once it has fired. */
  cancel(): void
}

/** The time of a role. Only liveness depends on it, never safety. */
export interface Clock {
  /** Monotonic milliseconds since an arbitrary start. Budgets and timers use only this clock. */
  nowMs(): number
  /** Milliseconds since the Unix epoch, for display and for schedules (rule R33). They may jump. */
  wallMs(): number
  /** Calls `callback` after `delayMs` or later. The timer does not keep the process alive. */
  after(delayMs: number, callback: () => void): Timer
}

/** The randomness of a role: that of the operating system, or of a seed in a simulation. */
export interface Random {
  /** Returns `length` random bytes, which are unpredictable in the real world. */
  bytes(length: number): Uint8Array
  /** Draws a number evenly from [0, 1). For spreading delays, never for secrets. */
  fraction(): number
}

/** Everything that a role uses of the outside, except its own store. */
export interface World {
  readonly clock: Clock
  readonly random: Random
  readonly bus: Bus
  /**
   * The host and id of the role's process, for display. Clients and replicas without it exchange no activity reports,
   * as in a simulation.
   */
  readonly process?: string
}

/** Returns the problem with a world that a program passed; undefined if there is none, or it passed none. */
export function faultInWorld(world: unknown): string | undefined {
  if (world === undefined) return undefined
  const isWorld = typeof world === 'object' && world !== null && 'clock' in world && 'random' in world && 'bus' in world
  return isWorld
    ? undefined
    : 'world is not valid: expected the world that startInProcess() returns, as in { world: verdict.world }.'
}

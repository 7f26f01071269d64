import type { Clock, Random } from '@verdict/runtime'

/** A minimum and a maximum duration, in ms. */
export type RangeMs = readonly [fromMs: number, toMs: number]

/** The faults of a simulated database, each with its probability per request, and the simulated latencies. */
export interface DatabaseFaults {
  /** The connection breaks, and the request never arrives. */
  readonly loseRequest: number
  /** The connection breaks for the instance. The request still arrives, up to `noticeMs` later. */
  readonly delayRequest: number
  /** The request runs, then the connection breaks before the reply. */
  readonly loseAnswer: number
  /**
   * The connection breaks during PREPARE TRANSACTION, which still takes effect: at once or, in half of the cases,
   * later.
   */
  readonly uncertainPrepare: number
  /** The same during the COMMIT of a one-phase commit. */
  readonly uncertainCommit: number
  /** A new connection is refused. */
  readonly refuseConnection: number
  /** A statement inside a local transaction fails (serialization failure), and its transaction with it. */
  readonly failStatement: number
  /** Latency of one message between instance and database. */
  readonly latencyMs: RangeMs
  /** Duration of a flush of the log. */
  readonly flushMs: RangeMs
  /** Time until the database notices a broken connection, and rolls its transaction back. */
  readonly noticeMs: RangeMs
}

/** A `DatabaseFaults` value with no faults and typical latencies. */
export const noFaults: DatabaseFaults = {
  loseRequest: 0,
  delayRequest: 0,
  loseAnswer: 0,
  uncertainPrepare: 0,
  uncertainCommit: 0,
  refuseConnection: 0,
  failStatement: 0,
  latencyMs: [0.1, 0.5],
  flushMs: [0.2, 2],
  noticeMs: [0, 50],
}

export function draw(random: Random, [fromMs, toMs]: RangeMs): number {
  return fromMs + random.fraction() * (toMs - fromMs)
}

/** As `clock.after`, but runs at once without a delay, which needs no timer. */
export function soon(clock: Clock, delayMs: number, run: () => void): void {
  if (delayMs <= 0) run()
  else clock.after(delayMs, run)
}

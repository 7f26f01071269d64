import type { RunningInstance, StoreCondition, Viewed } from '@verdict/protocol'
import type { Level } from './finding.ts'
import type { Observation } from './observation.ts'

/** Something that an operator should change, though it may block nothing yet. */
export interface CheckFinding {
  /** Identifies the finding for as long as it lasts. */
  readonly key: string
  readonly level: Exclude<Level, 'well'>
  readonly finding: string
  /** What to do about it. Commands stand between backticks. */
  readonly cure: string
}

/** The data that `verdict doctor` has collected about the group, its NATS connection and the specified databases. */
export interface Examination extends Observation {
  readonly nats?: NatsFacts
  /** The running instances of all services, as they have described themselves. */
  readonly instances?: readonly RunningInstance[]
  readonly databases?: readonly ExaminedDatabase[]
  /** Locks of the group, with their holders and waiters. */
  readonly locks?: readonly Viewed[]
}

/** What a connection shows of the NATS server. */
export interface NatsFacts {
  readonly maxPayloadBytes: number
  /** When the first certificate of the connection ends, in ms since 1970. Absent without TLS. */
  readonly certificateEndsMs?: number
}

/** A database whose address was in a variable. */
export interface ExaminedDatabase {
  readonly variable: string
  readonly condition: StoreCondition
}

/** A check of `verdict doctor`. It does no I/O. */
export interface Check {
  readonly name: string
  /** Returns undefined if the data that it needs is not available. */
  readonly run: (examination: Examination) => readonly CheckFinding[] | undefined
}

import type { Modes } from './constraint-modes.ts'

/** Code that is a transaction on a pool, but not in the branch. The branch itself is the scope around all others. */
export interface Scope {
  /** A `part` is a `verdict.join` in a called route, and a `statement` is one that a route sends by itself. */
  readonly kind: 'branch' | 'part' | 'transaction' | 'statement'
  readonly around: Scope | undefined
  /** Whether the code has begun no transaction around it, as in a called route. */
  readonly isOutermost: boolean
  /** Whether it is outermost and sends no more statements, so that any scope may run its triggers. */
  isComplete: boolean
  mayHaveWritten: boolean
  /** Whether its statements have changed a setting on which a trigger may depend. */
  hasSettings: boolean
  modes: Modes
}

export function newScope(kind: Scope['kind'], around?: Scope, isOutermost = false): Scope {
  const isComplete = kind === 'statement'
  return { kind, around, isOutermost, isComplete, mayHaveWritten: false, hasSettings: false, modes: new Map() }
}

/** Sends a command of a commit as if it were the application's, so that its error fails the transaction. */
export type SendCommand = (command: string) => Promise<unknown>

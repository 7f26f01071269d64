/** What the rest of Verdict calls while the checks are on. No check throws. */
export interface EscapeChecks {
  /** Reports a likely mistake that another package has found. */
  report(message: string): void
  /** Notes that the running code uses a joined pool or a declared service. */
  noteStep(): void
  /** Runs the callback of `outside`. */
  leave<T>(work: () => T): T
  /** Call it where a joined request begins, and call its result with the response. */
  watchResponse(participant: string): ((request: Buffer, response: Uint8Array) => void) | undefined
  /** Returns the lines of the application that have led to the running code. */
  lines(): string | undefined
  /** Like `lines`, but leaves most of the work to the returned function. */
  rememberLines(): (() => string | undefined) | undefined
  remove(): void
}

/** Keeps the checks on for a client, a participant or a rehearsal. */
export interface EscapeWatch {
  /** Resolves when the checks are on, or could not be loaded. */
  readonly ready: Promise<void>
  readonly onCost: ((spentMs: number) => void) | undefined
  stop(): void
}

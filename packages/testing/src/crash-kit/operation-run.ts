/** One use of the session by an operation. */
export interface Statement {
  readonly text: string
  /** Whether it was sent after the operation had returned. */
  readonly isLate: boolean
  hasEnded: boolean
  error: unknown
}

/** One run of the operation. */
export interface OperationRun {
  readonly statements: Statement[]
  /** Its calls to other services, in order. */
  readonly calls: { readonly called: string; readonly operation: string }[]
  /** Members of the session in the operation's context, for example `sql`. */
  readonly session: readonly string[]
  /** Network connections and requests that it began, by their targets. */
  readonly network: Set<string>
  end:
    | {
        readonly failed: boolean
        /** What it returned, or threw. */
        readonly result: unknown
        /** Statements without a reply when it returned. */
        readonly pending: readonly Statement[]
      }
    | undefined
}

export function newRun(session: readonly string[]): OperationRun {
  return { session, statements: [], calls: [], network: new Set(), end: undefined }
}

/**
 * Returns the first statement that the run did not wait for. Undefined after a failure, which aborts the branch anyway.
 */
export function unawaited({ statements, end }: OperationRun): Statement | undefined {
  if (end === undefined || end.failed) return undefined
  return end.pending[0] ?? statements.find(({ isLate }) => isLate)
}

import { collectWarnings } from '../../../infra/test-runner/warnings.ts'

/** The first problem that is reported to a program, as an error or as a process warning. */
export interface ReportedProblem {
  readonly message: string
  readonly code: string | undefined
  readonly retryable: boolean | undefined
}

/** Runs code that goes wrong, and returns the first error or warning. */
export async function firstMessageOf(run: () => unknown): Promise<ReportedProblem> {
  using warned = collectWarnings()
  try {
    await run()
  } catch (error) {
    return read(error)
  }
  const [warning] = warned.mock.calls
  if (warning === undefined) throw new Error('There was neither an error nor a warning.')
  const [message, options] = warning
  const code = typeof options === 'object' && 'code' in options ? String(options.code) : undefined
  return { message: String(message), code, retryable: undefined }
}

/** Prefers the code of the reason, which is more specific than the code of the abort. */
function read(error: unknown): ReportedProblem {
  if (!(error instanceof Error)) throw new Error('Something was thrown that is no Error.', { cause: error })
  const { code, reason, retryable } = error as { code?: string; reason?: { code: string }; retryable?: boolean }
  return { message: error.message, code: reason?.code ?? code, retryable }
}

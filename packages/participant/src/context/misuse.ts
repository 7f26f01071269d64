import { errorsWithin, type Reason, reasonCodes } from '@verdict/protocol'

// Recognizes attempts of a job that Verdict has refused because of a mistake in the job's code. A retry would repeat the job's effects in other systems, and
// would then be refused again. An error or a reason that depends on timing says so with `retryable`, and is retried.

/** The codes of `BranchMisuseError`, `NoSessionError`, `UnawaitedWorkError`, `NestedCallError` and `ChainError`. */
const misuseCodes: ReadonlySet<unknown> = new Set([
  'branch-misused',
  'no-session',
  'unawaited-work',
  reasonCodes.nestedCall,
])

/** Whether an error, or one of its causes, reports such a mistake. */
export function isMisuse(error: unknown): boolean {
  return errorsWithin(error).some((one) => {
    const { code, retryable }: { readonly code?: unknown; readonly retryable?: unknown } = Object(one)
    return misuseCodes.has(code) && retryable !== true
  })
}

/**
 * Whether the resource has refused the commit for such a mistake, after the operation had returned.
 * @param caught the reasons of the statement errors that the operation has caught. A database may be unable to commit after one.
 */
export function isRefusedForMisuse({ code, retryable }: Reason, caught: readonly Reason[]): boolean {
  if (retryable) return false
  return code === reasonCodes.operationFailed || caught.some((one) => one.code === code && !one.retryable)
}

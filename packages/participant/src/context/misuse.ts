import { errorsWithin, type Reason, reasonCodes } from '@verdict/protocol'

// Recognizes attempts of a job that Verdict has refused because of a mistake in the job's code. A retry would repeat
// the job's effects in other systems, and would then be refused again. An error or a reason that depends on timing says
// so with `retryable`, and is retried.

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
 * @param caught the reasons of the statement errors that the operation has caught
 */
export function isRefusedForMisuse({ code, retryable }: Reason, caught: readonly Reason[]): boolean {
  return !retryable && code === reasonCodes.operationFailed && !dependsOnData(caught)
}

/**
 * Whether the database itself has failed a statement, as after a lost race for a unique key. The next attempt may then
 * find other data, and take a path without the mistake.
 */
export function dependsOnData(statementErrors: readonly Reason[]): boolean {
  return statementErrors.some(({ code }) => code !== reasonCodes.operationFailed && !misuseCodes.has(code))
}

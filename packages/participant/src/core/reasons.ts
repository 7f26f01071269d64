import { type OwnerName, type Reason, reasonCodes } from '@verdict/protocol'

export const draining: Reason = {
  code: reasonCodes.draining,
  message: 'This instance of the participant is stopping. Try again, so that another instance takes the call.',
  retryable: true,
}

/**
 * @param capacity limit of the resource, which may be one of its options
 * @param used the used slots, of which the owner of the transaction holds `usedByOwner`
 */
export function overloaded(capacity: number, used: number, owner: OwnerName, usedByOwner: number): Reason {
  const left =
    used < capacity
      ? '. The remaining capacity is reserved for other services, and for transactions that already have more branches'
      : ''
  return {
    code: reasonCodes.overloaded,
    message: `This instance allows ${capacity} open or prepared branches (capacity of the resource). It has ${used}, including ${usedByOwner} from ${owner}${left}. Try again later, or run more instances.`,
    retryable: true,
  }
}

export const expired: Reason = {
  code: reasonCodes.expired,
  message:
    'The transaction is too old: its coordinator group may have deleted the record of its outcome, so this participant refuses to run it. If its commit was never requested, run it again with a new id.',
  retryable: true,
}

export const requestForgotten: Reason = {
  code: reasonCodes.unknownBranch,
  message:
    'An HTTP request or its response was lost. The route may have run, so it does not run again. Run the transaction again.',
  retryable: true,
}

export const notOpened: Reason = {
  code: reasonCodes.resourceRefused,
  message: 'The resource could not open a branch. See the log of the service for the cause, and try again later.',
  retryable: true,
}

export const notEnded: Reason = {
  code: reasonCodes.resourceRefused,
  message:
    'The resource could not finish a read-only branch. See the log of the service for the cause, and try again later.',
  retryable: true,
}

/** Handling the branch threw: an internal error that concerns this transaction only. */
export const poisoned: Reason = {
  code: reasonCodes.operationFailed,
  message: 'The branch was rolled back because of an internal error in the participant.',
  retryable: false,
}

export const abortedMeanwhile: Reason = {
  code: reasonCodes.clientAborted,
  message: 'The transaction was aborted while its branch was open.',
  retryable: true,
}

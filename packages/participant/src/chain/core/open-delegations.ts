import type { DelegationRequest } from '@verdict/protocol/internal'

// The delegations of one running call that have no result yet, in the order of their numbers. They have no timer: each
// repetition of the call repeats them (rule C3).

/** A call that an operation makes to another participant. */
export type OpenDelegation = Omit<DelegationRequest, 'kind' | 'confirmed'>

/**
 * How many delegations, counted from the oldest open one, are sent. This bounds the messages of one repetition, and the
 * results that the owner stores.
 */
const delegationWindow = 32

/**
 * How many bytes of arguments are sent at a time. Each repetition sends them again, ahead of the owner's other replies.
 * The largest delegation fits.
 */
const delegationWindowBytes = 1024 * 1024

/** Returns the messages for the open delegations that may be sent now, from the number `from` on. */
export function delegationsToSend(open: readonly OpenDelegation[], from = 1): DelegationRequest[] {
  const confirmed = (open[0]?.k ?? 1) - 1
  let bytes = 0
  return open
    .filter(({ k, args }) => {
      bytes += args.length
      return k >= from && k <= confirmed + delegationWindow && bytes <= delegationWindowBytes
    })
    .map((delegation) => ({ kind: 'relay', confirmed, ...delegation }))
}

/**
 * Removes a delegation that has its result. Returns the messages that have waited for that, or undefined if the
 * delegation was not open.
 */
export function closeDelegation(open: OpenDelegation[], k: number): DelegationRequest[] | undefined {
  const at = open.findIndex((delegation) => delegation.k === k)
  if (at < 0) return undefined
  const firstUnsent = (delegationsToSend(open).at(-1)?.k ?? k) + 1
  open.splice(at, 1)
  return delegationsToSend(open, firstUnsent)
}

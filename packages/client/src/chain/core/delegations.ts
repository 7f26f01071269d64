import type { CallResult } from '@verdict/protocol'
import type { DelegationRequest, DelegationResult } from '@verdict/protocol/internal'
import type { OpenedBranch, Opening } from '../../core/enlisted-branches.ts'

// An operation calls another participant by delegating the call to the transaction's owner. This is the owner's state
// machine for the delegations of one call (rules C1 to C3).

/**
 * The delegations of one call, as plain data. The state is discarded when the call's request ends, so a delegation that
 * arrives later is never executed (rule C1).
 */
export interface Delegations {
  /** How many delegated calls were started. */
  started: number
  /** The results that the instance has not confirmed yet, by number. */
  readonly results: Map<number, DelegationResult>
}

export type DelegationEffect =
  /** The branch is now bound to this instance and token, although its first call has not returned yet. */
  | { readonly kind: 'pinned'; readonly opening: Opening }
  /** Roll back another copy of the first call. */
  | { readonly kind: 'release'; readonly opening: Opening }
  /** Make the call, and pass its result to `delegationEnded`. */
  | { readonly kind: 'call'; readonly request: DelegationRequest }
  /** Send the result to the instance that holds the branch. */
  | { readonly kind: 'reply'; readonly k: number; readonly result: DelegationResult }

/**
 * How a reply affects its call.
 *
 * - `ordinary`: the reply is unrelated to delegations.
 * - `underway`: the operation is still running.
 * - `ignored`: the reply comes from an instance that the branch is not bound to.
 * - `lost`: the instance has lost the branch that delegated calls, so the call has failed.
 */
export interface DelegationReading {
  readonly meaning: 'ordinary' | 'underway' | 'ignored' | 'lost'
  readonly effects: readonly DelegationEffect[]
}

const ordinary: DelegationReading = { meaning: 'ordinary', effects: [] }

export function newDelegations(): Delegations {
  return { started: 0, results: new Map() }
}

/**
 * Processes a reply to the call. Several instances may run copies of a first call, but only one copy is committed. The
 * branch is bound to the first copy that delegates, because its delegated calls could otherwise be committed together
 * with the work of a different copy (rule C2).
 */
export function readDelegationReply(
  delegations: Delegations,
  branch: OpenedBranch,
  reply: CallResult,
): DelegationReading {
  const { n, instance, token, result } = reply
  if (branch.opening === undefined) {
    if (result.kind !== 'relay' || token === undefined) return ordinary
    branch.opening = { instance, token }
    return {
      meaning: 'underway',
      effects: [{ kind: 'pinned', opening: branch.opening }, ...takeDelegation(delegations, result)],
    }
  }
  const isSameInstance = instance === branch.opening.instance
  if (isSameInstance && token === branch.opening.token)
    return result.kind === 'relay' ? { meaning: 'underway', effects: takeDelegation(delegations, result) } : ordinary
  if (n > 1 || (isSameInstance && token === undefined)) return ordinary
  const effects: DelegationEffect[] = token === undefined ? [] : [{ kind: 'release', opening: { instance, token } }]
  return { meaning: isSameInstance ? 'lost' : 'ignored', effects }
}

/**
 * Starts each delegated call once, in order. A request that arrives out of order is dropped, and the instance repeats
 * it when the owner resends the call (rule C3).
 */
function takeDelegation(delegations: Delegations, request: DelegationRequest): DelegationEffect[] {
  const { k, confirmed } = request
  for (const stored of delegations.results.keys()) if (stored <= confirmed) delegations.results.delete(stored)
  if (k === delegations.started + 1) {
    delegations.started = k
    return [{ kind: 'call', request }]
  }
  const result = delegations.results.get(k)
  return result === undefined ? [] : [{ kind: 'reply', k, result }]
}

/** Replies with the result of a delegated call, and stores the result in case the reply is lost. */
export function delegationEnded(delegations: Delegations, k: number, result: DelegationResult): DelegationEffect[] {
  delegations.results.set(k, result)
  return [{ kind: 'reply', k, result }]
}

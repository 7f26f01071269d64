import type { CallResult } from '@verdict/protocol'
import type { DelegationRequest, DelegationResult } from '@verdict/protocol/internal'
import type { OpenedBranch, Opening } from '../../core/enlisted-branches.ts'

// What the owner of a transaction does with the delegations of one call: the calls that the running operation makes to other participants (rules C1 to C3).

/** The delegations of one call. They exist only as long as its request, so a delegation that arrives later is never made (rule C1). Plain data. */
export interface Delegations {
  /** How many delegated calls were started. */
  started: number
  /** The results that the instance has not confirmed yet, by number. */
  readonly results: Map<number, DelegationResult>
}

export type DelegationEffect =
  /** The branch has this opening from now on, although its first call has no value yet. */
  | { readonly kind: 'pinned'; readonly opening: Opening }
  /** Roll back another copy of the first call. */
  | { readonly kind: 'release'; readonly opening: Opening }
  /** Make the call, and pass its result to `delegationEnded`. */
  | { readonly kind: 'call'; readonly request: DelegationRequest }
  /** Send a result to the opening of the branch. */
  | { readonly kind: 'reply'; readonly k: number; readonly result: DelegationResult }

/**
 * What a reply means for its call.
 *
 * - `ordinary`: it has nothing to do with delegations.
 * - `underway`: the operation is still running.
 * - `ignored`: it comes from an opening that does not count.
 * - `lost`: the instance has lost the opening that made calls, so the call has failed.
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
 * Reads a reply to the call. Several instances may run copies of a first call, and only one copy is committed. The first copy that delegates is that one,
 * because the calls that it makes would otherwise be committed with the work of another copy (rule C2).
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

/** Makes each delegation once, and in order. One that follows a gap is dropped, and comes again with the next repetition of the call (rule C3). */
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

/** A delegated call has its result. It is stored, because the reply may be lost. */
export function delegationEnded(delegations: Delegations, k: number, result: DelegationResult): DelegationEffect[] {
  delegations.results.set(k, result)
  return [{ kind: 'reply', k, result }]
}

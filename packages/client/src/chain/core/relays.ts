import type { CallResult } from '@verdict/protocol'
import type { RelayRequest, RelayResult } from '@verdict/protocol/internal'
import type { OpenedBranch, Opening } from '../../core/enlisted-branches.ts'

// What the owner of a transaction does with the relays of one call: the calls that the running operation makes to other participants (rules C1 to C3).

/** The relays of one call. They exist only as long as its request, so a relay that arrives later is never made (rule C1). Plain data. */
export interface Relays {
  /** How many relayed calls were started. */
  started: number
  /** The results that the instance has not confirmed yet, by number. */
  readonly results: Map<number, RelayResult>
}

export type RelayEffect =
  /** The branch has this opening from now on, although its first call has no value yet. */
  | { readonly kind: 'pinned'; readonly opening: Opening }
  /** Roll back another copy of the first call. */
  | { readonly kind: 'release'; readonly opening: Opening }
  /** Make the call, and pass its result to `relayEnded`. */
  | { readonly kind: 'call'; readonly request: RelayRequest }
  /** Send a result to the opening of the branch. */
  | { readonly kind: 'reply'; readonly k: number; readonly result: RelayResult }

/**
 * What a reply means for its call.
 *
 * - `ordinary`: it has nothing to do with relays.
 * - `underway`: the operation is still running.
 * - `ignored`: it comes from an opening that does not count.
 * - `lost`: the instance has lost the opening that made calls, so the call has failed.
 */
export interface RelayReading {
  readonly meaning: 'ordinary' | 'underway' | 'ignored' | 'lost'
  readonly effects: readonly RelayEffect[]
}

const ordinary: RelayReading = { meaning: 'ordinary', effects: [] }

export function newRelays(): Relays {
  return { started: 0, results: new Map() }
}

/**
 * Reads a reply to the call. Several instances may run copies of a first call, and only one copy is committed. The first copy that relays is that one,
 * because the calls that it makes would otherwise be committed with the work of another copy (rule C2).
 */
export function readRelayReply(relays: Relays, branch: OpenedBranch, reply: CallResult): RelayReading {
  const { n, instance, token, result } = reply
  if (branch.opening === undefined) {
    if (result.kind !== 'relay' || token === undefined) return ordinary
    branch.opening = { instance, token }
    return { meaning: 'underway', effects: [{ kind: 'pinned', opening: branch.opening }, ...takeRelay(relays, result)] }
  }
  const isSameInstance = instance === branch.opening.instance
  if (isSameInstance && token === branch.opening.token)
    return result.kind === 'relay' ? { meaning: 'underway', effects: takeRelay(relays, result) } : ordinary
  if (n > 1 || (isSameInstance && token === undefined)) return ordinary
  const effects: RelayEffect[] = token === undefined ? [] : [{ kind: 'release', opening: { instance, token } }]
  return { meaning: isSameInstance ? 'lost' : 'ignored', effects }
}

/** Makes each relay once, and in order. One that follows a gap is dropped, and comes again with the next repetition of the call (rule C3). */
function takeRelay(relays: Relays, request: RelayRequest): RelayEffect[] {
  const { k, confirmed } = request
  for (const stored of relays.results.keys()) if (stored <= confirmed) relays.results.delete(stored)
  if (k === relays.started + 1) {
    relays.started = k
    return [{ kind: 'call', request }]
  }
  const result = relays.results.get(k)
  return result === undefined ? [] : [{ kind: 'reply', k, result }]
}

/** A relayed call has its result. It is stored, because the reply may be lost. */
export function relayEnded(relays: Relays, k: number, result: RelayResult): RelayEffect[] {
  relays.results.set(k, result)
  return [{ kind: 'reply', k, result }]
}

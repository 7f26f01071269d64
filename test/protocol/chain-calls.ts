import type { CallResult, InstanceId, ParticipantName, Payload, Token, TransactionId } from '@verdict/protocol'
import {
  type DelegationEffect,
  type Delegations,
  delegationEnded,
  newDelegations,
  readDelegationReply,
} from '../../packages/client/src/chain/core/delegations.ts'
import { beginCall, type EnlistedBranches, noteAnswer } from '../../packages/client/src/core/enlisted-branches.ts'
import type { ToParticipant } from './message.ts'

type OpenedBranch = ReturnType<typeof beginCall>['branch']

/** A call that waits for its turn, or for its reply. */
interface QueuedCall {
  readonly operation: string
  /** In a delegated call, the delegation that has asked for it. */
  readonly delegation?: { readonly caller: ParticipantName; readonly n: number; readonly k: number }
}

/** The calls of a run whose operations call other participants. */
export interface ChainCalls {
  /** The calls to each participant that has any. The first one was sent. */
  readonly queues: Map<ParticipantName, QueuedCall[]>
  /** The delegations of each call that was sent and has no value yet. */
  readonly delegations: Map<ParticipantName, Delegations>
  /** The opening whose value the run took last, for each participant. */
  readonly valuesOf: Map<ParticipantName, Token>
}

export function newChainCalls(): ChainCalls {
  return { queues: new Map(), delegations: new Map(), valuesOf: new Map() }
}

/** The run to which the calls belong. */
export interface ChainOwner {
  readonly id: TransactionId
  readonly branches: EnlistedBranches
  /** Whether the result of a delegated call is lost when it is sent for the first time. */
  readonly losesFirstResults: boolean
  readonly call: (branch: OpenedBranch, n: number, operation: string) => void
  readonly notify: (participant: ParticipantName, instance: InstanceId, message: ToParticipant['message']) => void
}

/**
 * Connects the owner's core for delegations with a queue for each participant, as the client does. A first call is not
 * sent again after its pin, because the message to any instance can still reach the pinned one.
 */
export class ChainShell {
  readonly #calls: ChainCalls
  readonly #owner: ChainOwner

  constructor(calls: ChainCalls, owner: ChainOwner) {
    this.#calls = calls
    this.#owner = owner
  }

  enqueue(participant: ParticipantName, call: QueuedCall): void {
    const queue = this.#calls.queues.get(participant) ?? []
    this.#calls.queues.set(participant, queue)
    if (queue.push(call) === 1) this.#sendFirst(participant)
  }

  /**
   * Takes a reply to the call that is open at a branch. The core alone decides which opening counts, although the
   * client checks a value once more.
   */
  read(branch: OpenedBranch, reply: CallResult): 'calling' | 'failed' | 'drained' {
    const { queues, delegations, valuesOf } = this.#calls
    const { participant } = branch
    const own = delegations.get(participant)
    const queue = queues.get(participant)
    if (own === undefined || queue === undefined) throw new Error('Broken invariant: an open call is in no queue.')
    const { meaning, effects } = readDelegationReply(own, branch, reply)
    for (const effect of effects) this.#perform(branch, effect)
    if (meaning !== 'ordinary') return meaning === 'lost' ? 'failed' : 'calling'
    const { instance, token, result } = reply
    if (result.kind === 'refused' || result.kind === 'busy') return 'failed'
    if (result.kind !== 'value' || token === undefined) return 'calling'
    noteAnswer(branch, { instance, token }, result)
    valuesOf.set(participant, token)
    delegations.delete(participant)
    const delegation = queue.shift()?.delegation
    if (delegation !== undefined) this.#delegationEnded(delegation, result.value)
    this.#sendFirst(participant)
    return queues.size === 0 ? 'drained' : 'calling'
  }

  #sendFirst(participant: ParticipantName): void {
    const [first] = this.#calls.queues.get(participant) ?? []
    if (first === undefined) {
      this.#calls.queues.delete(participant)
      return
    }
    const { branch, n } = beginCall(this.#owner.branches, participant)
    this.#calls.delegations.set(participant, newDelegations())
    this.#owner.call(branch, n, first.operation)
  }

  #delegationEnded({ caller, n, k }: NonNullable<QueuedCall['delegation']>, value: Payload): void {
    const branch = this.#owner.branches.byParticipant.get(caller)
    const delegations = this.#calls.delegations.get(caller)
    if (branch?.sent !== n || delegations === undefined) return
    const effects = delegationEnded(delegations, k, { kind: 'value', value })
    if (!this.#owner.losesFirstResults) for (const effect of effects) this.#perform(branch, effect)
  }

  #perform({ participant, opening, sent: n }: OpenedBranch, effect: DelegationEffect): void {
    const { id, notify } = this.#owner
    switch (effect.kind) {
      case 'pinned':
        return
      case 'call': {
        const { called, operation, k } = effect.request
        this.enqueue(called, { operation, delegation: { caller: participant, n, k } })
        return
      }
      case 'release':
        notify(participant, effect.opening.instance, { type: 'release', id, token: effect.opening.token })
        return
      case 'reply': {
        const { k, result } = effect
        if (opening === undefined) return
        notify(participant, opening.instance, { type: 'relayed', id, token: opening.token, n, k, result })
        return
      }
    }
  }
}

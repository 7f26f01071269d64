import type { InstanceId, ParticipantName, Token, TransactionId } from '@verdict/protocol'
import { type Branch, branchWakeAtMs } from '../../packages/participant/src/core/branch.ts'
import { type BranchesInDoubt, noBranchesInDoubt } from './branches-in-doubt.ts'
import type { Delegating, OpeningHistory } from './chain-operation.ts'
import type { Choose } from './choice.ts'
import { type Maker, mayTake, mayTry } from './deferred-call.ts'
import { limits } from './limits.ts'
import type { ModelMessage, ToParticipant } from './message.ts'
import { instanceOf } from './names.ts'
import { type CallHandling, newResource, type Resource } from './resource.ts'

/** One run of a process of the participant. */
export interface Instance extends Maker {
  readonly name: InstanceId
  isAlive: boolean
  /** The branch that it holds, or remembers as a note. */
  branch: Branch | undefined
  /** The id has an outcome here. */
  ended: boolean
  doubts: BranchesInDoubt
}

export interface Participant {
  readonly name: ParticipantName
  readonly resource: Resource
  readonly instances: Instance[]
  /** The number of openings so far. Each gets a new token. */
  openings: number
  /** What each opening has done in a call chain. Absent until a call of such a chain arrives. */
  histories?: Map<Token, OpeningHistory>
}

/** What may happen at a participant beside its protocol. */
export interface Behavior {
  /** Ways in which preparing may end here. */
  readonly prepares: readonly ('prepared' | 'read-only' | 'refused' | 'uncertain' | 'uncertain, not prepared')[]
  /** Opening, running and preparing take time, in which anything else may happen. */
  readonly isSlow: boolean
  /**
   * How often a branch may be opened here: by a first call that comes twice, by another run, by a one-shot that comes
   * again.
   */
  readonly openings: number
  /** When an instance may die; another one starts then. */
  readonly dies: 'never' | 'at any time' | 'once prepared'
  /** A call may fail. */
  readonly callsFail: boolean
  /**
   * What a call may do. `writes unseen` is a write that the reply does not report, such as that of a trigger. Without
   * this field, the participant is of a release that lacks the message `finish`.
   */
  readonly calls?: readonly ('reads' | 'writes' | 'writes unseen')[]
  /** What the branch does with a deferred call. */
  readonly handles?: CallHandling
  /** The calls that its operations make to another participant. */
  readonly delegations?: Delegating
  /** A delegation is lost when it is sent for the first time, so that only its repetition can arrive. */
  readonly losesFirstDelegations?: true
  /** An instance may forget a branch that it has rolled back. A copy of the first call then opens another one. */
  readonly forgets?: true
  /** An open branch never times out, so a transaction that is stuck cannot end by aborting. */
  readonly neverTimesOut?: true
}

export type ParticipantEvent =
  | { readonly kind: 'received'; readonly instance: number; readonly mail: ToParticipant }
  | { readonly kind: 'crashed'; readonly instance: number }
  /**
   * `lost`: the database loses its prepared branch. `stopped`, `passed on`: an operator, or another transaction, has
   * done that with the call.
   */
  | { readonly kind: 'lost' | 'stopped' | 'passed on' }
  /** `tried`: the next step of a try of the deferred call. */
  | { readonly kind: 'inquired' | 'swept' | 'ranOut' | 'worked' | 'tried' | 'forgot'; readonly instance: number }

export function newParticipant(name: ParticipantName, instances: number, handles?: CallHandling): Participant {
  const lives = Array.from({ length: instances }, (_, life) => newInstance(name, life))
  return { name, resource: newResource(handles), instances: lives, openings: 0 }
}

export function newInstance(participant: ParticipantName, life: number): Instance {
  const name = instanceOf(participant, life)
  return { name, isAlive: true, branch: undefined, ended: false, doubts: noBranchesInDoubt() }
}

/** Stages in which the store has no open transaction of the branch. */
const ended: ReadonlySet<Branch['stage']> = new Set(['prepared', 'read-only', 'rolled-back', 'released'])

/** Whether the resource writes the branch's row. */
export function isWriting({ stage }: Branch): boolean {
  return stage === 'preparing' || stage === 'committing'
}

/** The events that may happen at a participant without a message. */
export function participantIdles(participant: Participant, behavior: Behavior): readonly ParticipantEvent[] {
  const { instances, resource } = participant
  const own = instances.flatMap((one, instance): ParticipantEvent[] => {
    const { isAlive, branch, doubts } = one
    if (!isAlive) return []
    const works = branch !== undefined && (isWriting(branch) || branch.stage === 'opening' || branch.running)
    const runsOut = branch !== undefined && !behavior.neverTimesOut && branchWakeAtMs(branch, limits) !== undefined
    return [
      ...(works ? [{ kind: 'worked', instance } as const] : []),
      ...(runsOut ? [{ kind: 'ranOut', instance } as const] : []),
      ...(behavior.forgets && branch?.stage === 'rolled-back' ? [{ kind: 'forgot', instance } as const] : []),
      ...(mayTry(resource.call, one, instances) ? [{ kind: 'tried', instance } as const] : []),
      ...(doubts.watched.size > 0 ? [{ kind: 'inquired', instance } as const] : []),
      ...(resource.row.state === 'prepared' && doubts.watched.size === 0 ? [{ kind: 'swept', instance } as const] : []),
    ]
  })
  return isFreeToPass(participant) ? [...own, { kind: 'stopped' }, { kind: 'passed on' }] : own
}

/**
 * Whether there is a call for another participant, which no branch has taken along that may still commit (rule R31).
 */
export function isFreeToPass({ instances, resource: { row, call } }: Participant): boolean {
  if (call?.passing === undefined || !mayTake(call)) return false
  const { takenBy } = call.passing
  if (takenBy === undefined) return true
  if (row.state === 'prepared') return row.token !== takenBy
  return !instances.some(({ isAlive, branch }) => isAlive && branch?.token === takenBy && !ended.has(branch.stage))
}

/** The context of an event: where it happens, and which results it may have. */
export interface Surroundings {
  readonly participant: Participant
  readonly instance: Instance
  readonly id: TransactionId
  readonly behavior: Behavior
  readonly send: (mail: ModelMessage) => void
  readonly choose: Choose
}

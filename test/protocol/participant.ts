import type { Row } from '@verdict/participant'
import {
  type Alone,
  branchOf,
  type Call,
  type CallResult,
  type Digest,
  type EndReadOnly,
  type Outcome,
  type Payload,
  type Prepare,
  parseId,
  type Reason,
  type ReportedHazard,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import {
  advanceBranch,
  answerFor,
  type Branch,
  type BranchEffect,
  type BranchEvent,
  branchWakeAtMs,
  canOpenAgain,
  canRunAgain,
  type EndReadOnlyAnswer,
  hasEnded,
  isContradictedBy,
  mayBeDropped,
  newBranch,
  newOneShot,
  type OnePhaseAnswer,
  oneShotResults,
  rowOf,
  type SealedList,
  voteFromJournal,
} from '../../packages/participant/src/core/branch.ts'
import {
  actionFor,
  canDecideFromMemory,
  type GroupAnswer,
  groupAnswerOf,
} from '../../packages/participant/src/core/outcome-action.ts'
import type { InDoubtBranch } from '../../packages/participant/src/core/recovery.ts'
import {
  busyNothing,
  refusedVote,
  type UnsignedVote,
  unknownBranch,
  voteFor,
} from '../../packages/participant/src/core/unsigned-vote.ts'
import { noBranchesInDoubt, recover } from './branches-in-doubt.ts'
import { ChainOperation } from './chain-operation.ts'
import type { Choose } from './choice.ts'
import { advanceTry, passByOther, stopCall } from './deferred-call.ts'
import { limits } from './limits.ts'
import type { ModelMessage, ParticipantMail, ToParticipant } from './message.ts'
import { nothing, refusal, tokenOf } from './names.ts'
import {
  type Behavior,
  isFreeToPass,
  isWriting,
  newInstance,
  type Participant,
  type ParticipantEvent,
  type Surroundings,
} from './participant-state.ts'
import {
  commitIn,
  type Executed,
  endReadOnlyIn,
  finishIn,
  lookAt,
  prepareIn,
  type Resource,
  tombstoneIn,
} from './resource.ts'

/**
 * Advances the participant in place. The product's cores decide, and their effects are performed as an instance
 * performs them.
 */
export function advanceParticipant(
  participant: Participant,
  event: ParticipantEvent,
  id: TransactionId,
  behavior: Behavior,
  send: (mail: ModelMessage) => void,
  choose: Choose,
): void {
  const { resource } = participant
  switch (event.kind) {
    case 'lost':
      resource.row = { state: 'nothing' }
      return
    case 'stopped':
      if (resource.call !== undefined) stopCall(resource.call)
      return
    case 'passed on':
      if (resource.call !== undefined) passByOther(resource.call)
      return
  }
  const instance = participant.instances[event.instance]
  if (instance === undefined) throw new Error('Broken invariant: an event at an instance that is not there.')
  if (event.kind === 'crashed') {
    instance.isAlive = false
    instance.branch = undefined
    instance.ended = false
    instance.doubts = noBranchesInDoubt()
    instance.trying = undefined
    participant.instances.push(newInstance(participant.name, participant.instances.length))
    return
  }
  new InstanceShell({ participant, instance, id, behavior, send, choose }).happened(event)
}

/** What a row remembers of a branch. */
function executed(branch: Branch): Executed {
  const { sealed, token, started: calls } = branch
  const results = oneShotResults(branch)
  if (sealed === undefined) throw new Error('Broken invariant: a row is written without a list.')
  return { digest: sealed.digest, token, calls, ...(results && { results }) }
}

class InstanceShell {
  readonly #at: Surroundings

  constructor(at: Surroundings) {
    this.#at = at
  }

  happened(event: Extract<ParticipantEvent, { instance: number }>): void {
    switch (event.kind) {
      case 'received':
        this.#received(event.mail)
        return
      case 'inquired':
        this.#inquire()
        return
      case 'swept':
        this.#sweep()
        return
      case 'ranOut': {
        const { branch } = this.#at.instance
        if (branch !== undefined) this.#apply(branch, { kind: 'timer' }, branchWakeAtMs(branch, limits))
        return
      }
      case 'worked':
        this.#work()
        return
      case 'tried':
        this.#try()
        return
      case 'forgot':
        this.#at.instance.branch = undefined
        return
    }
  }

  #try(): void {
    const { participant, instance, choose } = this.#at
    advanceTry(participant.resource.call, instance, participant.instances, choose)
  }

  #received({ message, run, instance }: ToParticipant): void {
    switch (message.type) {
      case 'call':
        this.#call(message, run ?? 0)
        return
      case 'relayed': {
        const { branch } = this.#at.instance
        const { token, n, k, result } = message
        if (branch !== undefined && !hasEnded(branch))
          this.#apply(branch, { kind: 'delegation-answered', token, n, k, result })
        return
      }
      case 'release': {
        const { branch } = this.#at.instance
        if (branch !== undefined && !hasEnded(branch))
          this.#apply(branch, { kind: 'release-requested', token: message.token })
        return
      }
      case 'finish':
        this.#endReadOnly(message, run ?? 0)
        return
      case 'prepare':
        if (instance === 'all') this.#taken(message)
        else this.#prepare(message)
        return
      case 'seal':
        this.#prepare({ ...message, leftMs: 0 })
        return
      case 'alone':
        this.#alone(message, run ?? 0)
        return
      case 'outcome':
        this.#end({ kind: message.outcome, digest: message.digest, token: message.token }, message.reportTo?.inbox)
        return
      case 'inquiryAnswer':
        for (const answer of message.answers) {
          const groupAnswer = groupAnswerOf(answer)
          if (groupAnswer !== undefined) this.#end(groupAnswer)
        }
        return
    }
  }

  #call({ n, token, nonce, operation, args, leftMs, relays }: Call, run: number): void {
    if (relays) this.#at.participant.histories ??= new Map()
    const { branch, ended } = this.#at.instance
    const call = { n, operation: { name: operation, args }, leftMs, replyTo: { inbox: String(run), request: n } }
    const refuse = (result: { kind: 'busy' } | { kind: 'refused'; reason: Reason }): void =>
      this.#answer(run, n, undefined, result)
    if (token !== undefined) {
      if (branch === undefined) refuse({ kind: 'refused', reason: unknownBranch })
      else this.#apply(branch, { kind: 'called', token, call })
    } else if (ended) refuse({ kind: 'busy' })
    else if (branch !== undefined && !canOpenAgain(branch, nonce))
      this.#apply(branch, { kind: 'first-called', nonce, call })
    else if (this.#mayOpen)
      this.#begin(newBranch({ id: this.#at.id, token: this.#newToken(), nonce, trace: undefined }, call, 0, limits))
  }

  /** The client has all results, and wants the branch to end if it has only read (rule R9). */
  #endReadOnly({ token, calls }: EndReadOnly, run: number): void {
    const { branch } = this.#at.instance
    const replyTo = { inbox: String(run), request: 0 }
    if (branch === undefined) this.#replyEndReadOnly(run, token, { kind: 'refused', reason: unknownBranch })
    else this.#apply(branch, { kind: 'end-read-only-requested', token, calls, replyTo })
  }

  #replyEndReadOnly(run: number, token: Token, answer: EndReadOnlyAnswer): void {
    const { id, instance, participant } = this.#at
    const message = { type: 'finished', id, token, instance: instance.name, answer } as const
    this.#at.send({ to: 'run', run, participant: participant.name, message })
  }

  #prepare({ list, digest, operations, leftMs }: Pick<Prepare, 'list' | 'digest' | 'operations' | 'leftMs'>): void {
    const { participant, instance, id } = this.#at
    const { branch } = instance
    const listed = branchOf(list, participant.name)
    if (listed === undefined) return
    const sealed: SealedList = { list, digest }
    const named = listed.kind === 'called' && listed.instance === instance.name
    const isAnew = branch === undefined || canRunAgain(branch, digest)
    if (listed.kind === 'oneShot' && operations !== undefined && isAnew && !instance.ended) {
      // As for a one-shot beyond the capacity: its first copy may already be prepared.
      if (!this.#mayOpen) {
        this.#voteFromJournal({ kind: 'vote-from-journal', sealed, otherwise: refusedVote(refusal) })
        return
      }
      const opening = { id, token: this.#newToken(), trace: undefined, readOnly: false, onePhase: undefined }
      this.#begin(newOneShot(opening, sealed, operations, leftMs, 0))
    } else if (branch !== undefined) this.#apply(branch, { kind: 'prepare-requested', sealed, listed, named })
    else this.#voteFromJournal(voteFromJournal(sealed, listed, named))
  }

  /** Handles a leader's search for the instance that runs the one-shot. */
  #taken({ list, digest }: Prepare): void {
    const { participant, instance } = this.#at
    const listed = branchOf(list, participant.name)
    if (listed === undefined) return
    const { branch, ended } = instance
    const sealed = { list, digest }
    if (branch !== undefined)
      this.#apply(branch, { kind: 'prepare-requested', sealed, listed, named: false, isBroadcast: true })
    else if (!ended && this.#mayOpen) this.#vote(digest, busyNothing)
  }

  /** Handles a client's request for a one-phase commit (rule R9). */
  #alone({ list, digest, operations, lastCall: last, leftMs, again }: Alone, run: number): void {
    const { participant, instance, id } = this.#at
    const { branch } = instance
    const listed = branchOf(list, participant.name)
    if (listed === undefined) return
    const sealed: SealedList = { list, digest }
    const named = listed.kind === 'called' && listed.instance === instance.name
    const request = { replyTo: { inbox: String(run), request: 0 }, again }
    const lastCall = last && { operation: last, leftMs }
    if (branch !== undefined)
      this.#apply(branch, { kind: 'one-phase-requested', sealed, listed, named, request, lastCall })
    else if (operations === undefined || instance.ended || !this.#mayOpen)
      this.#abortWithTombstone(run, digest, unknownBranch)
    else {
      const opening = { id, token: this.#newToken(), trace: undefined, readOnly: false, onePhase: request }
      this.#begin(newOneShot(opening, sealed, operations, leftMs, 0))
    }
  }

  #begin({ branch, effects }: ReturnType<typeof newBranch>): void {
    this.#at.instance.branch = branch
    for (const effect of effects) this.#perform(branch, effect)
  }

  #apply(branch: Branch, event: BranchEvent, nowMs = 0): void {
    const effects = advanceBranch(branch, event, nowMs, limits)
    if (event.kind === 'delegation-requested' && this.#at.behavior.losesFirstDelegations) return
    const { instance } = this.#at
    if (branch.stage === 'released' && instance.branch === branch) instance.branch = undefined
    for (const effect of effects) this.#perform(branch, effect)
  }

  #perform(branch: Branch, effect: BranchEffect): void {
    switch (effect.kind) {
      case 'open':
      case 'run':
      case 'end-read-only':
      case 'prepare':
      case 'commit':
        if (!this.#at.behavior.isSlow) this.#work()
        return
      case 'rollback':
        this.#at.participant.histories?.delete(branch.token)
        return
      case 'relay':
        this.#answer(Number(effect.replyTo.inbox), effect.n, branch, effect.request)
        return
      case 'resume':
        this.#operationOf(branch)?.resume(effect.k, effect.result)
        return
      case 'answer':
        this.#answer(Number(effect.replyTo.inbox), effect.n, branch, effect.result)
        return
      case 'reply-end-read-only':
        this.#replyEndReadOnly(Number(effect.replyTo.inbox), effect.token, effect.answer)
        return
      case 'vote':
        this.#vote(effect.digest, effect.vote)
        return
      case 'vote-from-journal':
        this.#voteFromJournal(effect)
        return
      case 'read-row':
        this.#apply(branch, { kind: 'row-read', row: this.#look() })
        return
      case 'track-in-doubt': {
        const { list, digest } = effect.sealed
        this.#recover({ kind: 'prepared', doubt: { id: this.#at.id, digest, token: branch.token, list } })
        return
      }
      case 'reply-one-phase':
        if (effect.answer.kind === 'committed') this.#ended()
        this.#replyOnePhase(Number(effect.replyTo.inbox), effect.digest, effect.answer)
        return
      case 'abort-with-tombstone':
        this.#abortWithTombstone(Number(effect.replyTo.inbox), effect.digest, effect.reason)
        return
    }
  }

  /** The resource has done what the branch waits for. */
  #work(): void {
    const { branch } = this.#at.instance
    if (branch === undefined) return
    if (branch.stage === 'opening') this.#apply(branch, this.#opened(branch))
    else if (branch.stage === 'preparing')
      this.#apply(branch, { kind: 'prepare-ended', result: this.#stored(branch, prepareIn) })
    else if (branch.stage === 'committing')
      this.#apply(branch, { kind: 'commit-ended', result: this.#stored(branch, commitIn) })
    else if (branch.running && branch.endReadOnly !== undefined)
      this.#apply(branch, {
        kind: 'end-read-only-completed',
        result: endReadOnlyIn(this.#at.participant.resource, branch.token),
      })
    else if (branch.running) this.#run(branch)
  }

  #run(branch: Branch): void {
    const { histories } = this.#at.participant
    if (histories?.has(branch.token) === false) histories.set(branch.token, { made: [], ran: [] })
    const operation = this.#operationOf(branch)
    if (operation === undefined) this.#apply(branch, this.#ran(branch, nothing))
    else operation.work(this.#at.choose)
  }

  /** Undefined unless the branch is open, and part of a call chain. */
  #operationOf(branch: Branch): ChainOperation | undefined {
    const { participant, behavior } = this.#at
    const history = participant.histories?.get(branch.token)
    const apply = (event: BranchEvent): void => this.#apply(branch, event)
    const end = (value: Payload): void => apply(this.#ran(branch, value))
    return history && new ChainOperation(branch, history, behavior.delegations, apply, end)
  }

  /** With a kept id, another run may have prepared the branch here (rule R17). */
  #opened(branch: Branch): BranchEvent {
    const isRerun = branch.nonce !== undefined && parseId(branch.id).mark === 'kept'
    return isRerun && this.#look().state !== 'nothing' ? { kind: 'journal-row-found' } : { kind: 'opened' }
  }

  #ran({ started: n, token }: Branch, returned: Payload): BranchEvent {
    const { behavior, choose, participant } = this.#at
    const outcome = behavior.callsFail ? choose('the call succeeds', 'the call fails') : undefined
    if (outcome === 'the call fails') return { kind: 'ran', n, result: { kind: 'refused', reason: refusal } }
    const { call } = participant.resource
    if (call?.passing !== undefined) {
      if (!isFreeToPass(participant)) return { kind: 'ran', n, result: { kind: 'refused', reason: refusal } }
      call.passing.takenBy = token
    }
    const value = { kind: 'value', value: returned, takesSeal: true, ...(n === 1 && { takesLastCall: true }) } as const
    if (behavior.calls === undefined) return { kind: 'ran', n, result: value }
    const does = choose(...behavior.calls)
    const { written } = participant.resource
    if (does !== 'reads' && !written.includes(token)) written.push(token)
    return { kind: 'ran', n, result: { ...value, written: does === 'writes' } }
  }

  /** The result of preparing a branch, or of committing it in one phase. `write` writes its row. */
  #stored<Result>(branch: Branch, write: (resource: Resource, row: Executed) => Result) {
    const { participant, behavior, choose } = this.#at
    const done = (): Result => write(participant.resource, executed(branch))
    if (behavior.calls !== undefined && !participant.resource.written.includes(branch.token))
      return { kind: 'read-only' } as const
    const [only, ...others] = behavior.prepares
    switch (others.length === 0 ? only : choose(...behavior.prepares)) {
      case 'read-only':
        return { kind: 'read-only' } as const
      case 'refused':
        return { kind: 'refused', reason: refusal } as const
      case 'uncertain':
        done()
        return { kind: 'busy' } as const
      case 'uncertain, not prepared':
        return { kind: 'busy' } as const
      default:
        return done()
    }
  }

  /** Writes a tombstone so that the id can never commit here, or replies with the outcome in the existing row. */
  #abortWithTombstone(run: number, digest: Digest, reason: Reason): void {
    const buried = tombstoneIn(this.#at.participant.resource, this.#isUnderway)
    const answer = buried === 'busy' ? ({ kind: 'busy' } as const) : answerFor(this.#look(), digest, reason)
    if (answer.kind === 'aborted') this.#ended()
    this.#replyOnePhase(run, digest, answer)
  }

  #replyOnePhase(run: number, digest: Digest, answer: OnePhaseAnswer): void {
    const { id, instance, participant } = this.#at
    const message = { type: 'loneDecided', id, digest, instance: instance.name, answer } as const
    this.#at.send({ to: 'run', run, participant: participant.name, message })
  }

  #voteFromJournal({ sealed, otherwise }: Extract<BranchEffect, { kind: 'vote-from-journal' }>): void {
    const { list, digest } = sealed
    const row = this.#look()
    if (row.state === 'prepared' && row.digest === digest)
      this.#found({ id: this.#at.id, digest, token: row.token, list })
    this.#vote(digest, voteFor(row, digest, otherwise))
  }

  /** Applies the table of rule R8. The action `later` is retried when the outcome is delivered again. */
  #end(groupAnswer: GroupAnswer, reportTo?: string): void {
    const { participant, instance } = this.#at
    const known = instance.branch && rowOf(instance.branch)
    const row = known !== undefined && canDecideFromMemory(known, groupAnswer) ? known : this.#look()
    const ending = actionFor(row, groupAnswer)
    switch (ending.kind) {
      case 'finish': {
        const finished = finishIn(participant.resource, ending.branch, ending.ending)
        if (finished === 'absent') {
          this.#notPrepared()
          this.#end(groupAnswer, reportTo)
        } else if (ending.ending === 'discarded' || ending.ending === 'released') this.#notPrepared()
        else this.#acknowledge(groupAnswer, ending.ending, reportTo)
        return
      }
      case 'acknowledge':
        this.#acknowledge(groupAnswer, ending.applied, reportTo)
        return
      case 'tombstone': {
        this.#drop()
        if (tombstoneIn(participant.resource, this.#isUnderway) === 'done') this.#acknowledge(groupAnswer, 'aborted')
        return
      }
      case 'hazard':
        this.#hazard(groupAnswer.digest, ending.hazard)
        this.#watch(row)
        return
      case 'ignore':
        this.#watch(row)
        return
      case 'quarantine':
      case 'later':
        return
    }
  }

  #acknowledge(groupAnswer: GroupAnswer, applied: Outcome, reportTo?: string): void {
    const { instance, id, participant } = this.#at
    this.#ended()
    if (reportTo !== undefined && applied === 'committed') {
      const message = { type: 'applied', id, digest: groupAnswer.digest } as const
      this.#at.send({ to: 'run', run: Number(reportTo), participant: participant.name, message })
    }
    this.#sendToGroup({ type: 'ack', id, digest: groupAnswer.digest, instance: instance.name, applied })
  }

  /** The id has an outcome here: nothing of it runs again. */
  #ended(): void {
    const { instance } = this.#at
    this.#drop()
    this.#notPrepared()
    instance.branch = instance.branch && hasEnded(instance.branch) ? undefined : instance.branch
    instance.ended = true
  }

  #hazard(digest: Digest, kind: ReportedHazard): void {
    this.#sendToGroup({ type: 'hazard', id: this.#at.id, digest, kind, note: '' })
  }

  #watch(row: Row): void {
    if (row.state === 'prepared') this.#found({ id: this.#at.id, digest: row.digest, token: row.token })
    else this.#notPrepared()
  }

  #drop(): void {
    const { branch } = this.#at.instance
    if (branch !== undefined && mayBeDropped(branch)) this.#apply(branch, { kind: 'dropped', reason: refusal })
  }

  #notPrepared(): void {
    const { branch } = this.#at.instance
    this.#recover({ kind: 'ended', id: this.#at.id })
    if (branch !== undefined && !hasEnded(branch)) this.#apply(branch, { kind: 'ended' })
  }

  #sweep(): void {
    const row = this.#look()
    if (row.state === 'prepared') this.#found({ id: this.#at.id, digest: row.digest, token: row.token })
  }

  #found(doubt: InDoubtBranch): void {
    this.#recover({ kind: 'found', doubt, old: true, fraction: 0 })
  }

  #inquire(): void {
    const { instance } = this.#at
    for (const { branches } of this.#recover({ kind: 'timer', fraction: 0 }))
      this.#sendToGroup({ type: 'inquiry', instance: instance.name, branches })
    // Resets the count of inquiries, as a new leader's announcement does, so that a repeated inquiry makes no new
    // state.
    for (const { group } of instance.doubts.watched.values())
      this.#recover({ kind: 'announced', group, term: 0, fraction: 0 })
  }

  #recover(event: Parameters<typeof recover>[1]): ReturnType<typeof recover>['inquiries'] {
    const { instance } = this.#at
    const { doubts, inquiries } = recover(instance.doubts, event)
    instance.doubts = doubts
    return inquiries
  }

  #look(): Row {
    const { participant, instance } = this.#at
    const row = lookAt(participant.resource, this.#isUnderway)
    if (instance.branch !== undefined && isContradictedBy(instance.branch, row)) this.#notPrepared()
    return row
  }

  get #isUnderway(): boolean {
    return this.#at.participant.instances.some(({ branch }) => branch !== undefined && isWriting(branch))
  }

  get #mayOpen(): boolean {
    return this.#at.participant.openings < this.#at.behavior.openings
  }

  #newToken(): ReturnType<typeof tokenOf> {
    const { participant } = this.#at
    participant.openings += 1
    return tokenOf(participant.name, participant.openings)
  }

  #vote(digest: Digest, vote: UnsignedVote): void {
    const { instance, id } = this.#at
    const durability = vote.kind === 'prepared' ? { durability: 'full' as const } : {}
    this.#sendToGroup({ type: 'vote', id, digest, vote: { ...vote, ...durability, instance: instance.name } as never })
  }

  #answer(run: number, n: number, branch: Branch | undefined, result: CallResult['result']): void {
    const { id, instance, participant } = this.#at
    const token = branch === undefined || result.kind === 'busy' ? {} : { token: branch.token }
    const message = { type: 'result', id, n, instance: instance.name, ...token, result } as const
    this.#at.send({ to: 'run', run, participant: participant.name, message })
  }

  #sendToGroup(message: ParticipantMail['message']): void {
    this.#at.send({ to: 'group', from: 'participant', participant: this.#at.participant.name, message })
  }
}

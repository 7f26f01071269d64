import { type Applied, type Command, epochOf, horizonOf, newestFormat, unsettled } from '@verdict/coordinator/internal'
import {
  type Abort,
  type Ack,
  type Commit as CommitRequest,
  type Decided,
  type Decision,
  type DecisionRecord,
  type Digest,
  decodeLogOperations,
  type HazardReport,
  type HeldBranch,
  type Inquiry,
  type InstanceId,
  isOnePhase,
  type Look,
  logOperationsOf,
  type Operation,
  type ParticipantName,
  parseId,
  reasonCodes,
  type TransactionId,
} from '@verdict/protocol'
import {
  advanceCommit,
  type Commit,
  type CommitEffect,
  type CommitEvent,
  type CommitTiming,
  newCommit,
} from '../../packages/coordinator/src/core/commit.ts'
import {
  advanceDelivery,
  type Delivery,
  type DeliveryEvent,
  type DeliveryTiming,
  newDelivery,
} from '../../packages/coordinator/src/core/delivery.ts'
import { answerHolder, lookUp, restsOnRecord, trustedList } from '../../packages/coordinator/src/core/inquiry.ts'
import { countsHazard } from '../../packages/coordinator/src/core/machine/decisions.ts'
import { mayReportToOwner, replyFrom } from '../../packages/coordinator/src/core/waiter.ts'
import { newSpace, over, recordIn, type Space } from './log.ts'
import type { ModelMessage, ParticipantMail, Request } from './message.ts'
import { budgetMs } from './names.ts'
import type { Scenario } from './scenario.ts'

/** A client that has requested the outcome, with its branch list. */
interface Waiter {
  readonly run: number
  readonly digest: Digest
  readonly oneShot: boolean
  readonly reportTo?: number
}

/** What a leader knows of the one transaction beside the log. */
export interface Leading {
  readonly term: number
  commit: Commit | undefined
  waiters: Waiter[]
  delivery: Delivery | undefined
  /** Of a one-shot, as they came with the votes. */
  results: Delivery['results'] | undefined
}

/** One replica: what it has applied, and its work while it leads, or believes that it does. */
export interface Replica {
  space: Space
  leading: Leading | undefined
}

export type ReplicaEvent =
  | { readonly kind: 'elected'; readonly term: number; readonly space: Space }
  /** An entry was applied at the leader, and its proposer gets the result. */
  | { readonly kind: 'applied'; readonly space: Space; readonly result: Applied; readonly own: boolean }
  /** `confirmed`: a leadership check would succeed, because no other replica leads. */
  | { readonly kind: 'received'; readonly mail: Request | ParticipantMail; readonly confirmed: boolean }
  /** No instance listened on the subject of a message. */
  | {
      readonly kind: 'unreachable'
      readonly participant: ParticipantName
      readonly instance: InstanceId
      readonly sent: 'prepare' | 'outcome'
    }
  /** Another one leads, and this one is gone with what it remembered. */
  | { readonly kind: 'gone' }
  | { readonly kind: 'resent' }
  /** The log is overloaded, or the result of the proposal is unknown. */
  | { readonly kind: 'undecided' }
  | { readonly kind: 'budgetSpent' }

// Whatever is sent again is due at once: time stands still, and how long something waits is a choice of the search.
const timing: DeliveryTiming & CommitTiming = { resendMs: 0, maxResendMs: 0, hazardResendMs: 0, goneAfterMs: 0 }

/** Often enough that each branch is asked at the instance that is named, and at any. */
const maxSent = 2

export function newReplica(): Replica {
  return { space: newSpace(), leading: undefined }
}

/** The events that may happen at a leader without a message. */
export function replicaIdles(
  { leading }: Replica,
  { resends, mayStayUndecided }: Pick<Scenario, 'resends' | 'mayStayUndecided'>,
): readonly ReplicaEvent[] {
  if (leading === undefined) return []
  const { commit, delivery } = leading
  const events: ReplicaEvent[] = []
  if (mayStayUndecided && commit?.stage === 'deciding') events.push({ kind: 'undecided' })
  if (commit !== undefined && commit.stage !== 'deciding') events.push({ kind: 'budgetSpent' })
  const isUnanswered =
    commit?.stage === 'collecting' && commit.branches.some(({ vote, sent }) => vote === 'awaited' && sent < maxSent)
  const isUndelivered = delivery?.recipients.some(({ acknowledged, sent }) => !acknowledged && sent < maxSent) ?? false
  if (resends && (isUnanswered || isUndelivered)) events.push({ kind: 'resent' })
  return events
}

/**
 * Advances the replica in place. The product's cores decide, and their effects are performed as the leader's shell
 * performs them.
 */
export function advanceReplica(
  replica: Replica,
  event: ReplicaEvent,
  id: TransactionId,
  send: (mail: ModelMessage) => void,
): void {
  if (event.kind === 'elected') {
    replica.space = event.space
    replica.leading = { term: event.term, commit: undefined, waiters: [], delivery: undefined, results: undefined }
    const { records } = unsettled(over(replica.space), 1)
    for (const record of records) new Leader(replica, replica.leading, id, send).begin(record)
    return
  }
  if (event.kind === 'gone') {
    replica.leading = undefined
    return
  }
  if (replica.leading !== undefined) new Leader(replica, replica.leading, id, send).happened(event)
}

/** Removes the fields that only operators read, so that decisions that differ in nothing else are equal. */
function bare(decision: Extract<CommitEffect, { kind: 'propose' }>['decision']): Decision {
  const reason = { code: 'aborted', message: '', retryable: false }
  // The log has to record that the inquiry of a holder without a list caused the abort (rule R1).
  const actor = isOnePhase(decision.id, decision.branches) ? decision.actor : ({ kind: 'owner' } as const)
  return { ...decision, actor, decidedAtMs: 0, ...(decision.reason && { reason }) }
}

/** The decision of a transaction under a lease includes the lease's log operations (rule R20). */
function deciding(decision: Decision, steps: readonly Operation[] | undefined): Command {
  return steps === undefined || decision.outcome === 'aborted'
    ? { kind: 'decide', decision }
    : { kind: 'decideUnder', decision, steps: decodeLogOperations(steps), clockUs: 0 }
}

class Leader {
  readonly #replica: Replica
  readonly #leading: Leading
  readonly #id: TransactionId
  readonly #send: (mail: ModelMessage) => void

  constructor(replica: Replica, leading: Leading, id: TransactionId, send: (mail: ModelMessage) => void) {
    this.#replica = replica
    this.#leading = leading
    this.#id = id
    this.#send = send
  }

  happened(event: Exclude<ReplicaEvent, { kind: 'elected' | 'gone' }>): void {
    switch (event.kind) {
      case 'applied':
        this.#replica.space = event.space
        this.#applied(event.result, event.own)
        return
      case 'received':
        if (event.mail.from === 'run') this.#requested(event.mail, event.confirmed)
        else this.#fromParticipant(event.mail, event.confirmed)
        return
      case 'unreachable': {
        const { participant, instance, sent } = event
        if (sent === 'prepare') this.#advance({ kind: 'unreachable', participant, instance })
        else this.#deliver({ kind: 'unreachable', participant, instance })
        return
      }
      case 'resent':
        if (this.#leading.commit !== undefined) this.#advance({ kind: 'timer' })
        this.#deliver({ kind: 'timer', heldBack: [] })
        return
      case 'undecided':
        for (const { run, digest } of this.#leave()) this.#reply(run, digest, { kind: 'pending' })
        return
      case 'budgetSpent':
        this.#advance({ kind: 'timer' }, budgetMs)
        return
    }
  }

  /** @param reportTo the run to which the branches report that they have applied the commit */
  begin(record: DecisionRecord, results?: Delivery['results'], reportTo?: number): void {
    if (record.settled || this.#leading.delivery !== undefined) return
    this.#leading.delivery = newDelivery(record)
    if (results !== undefined) this.#leading.delivery.results = results
    this.#deliver({ kind: 'timer', heldBack: [] }, reportTo)
  }

  #requested({ run, message }: Request, confirmed: boolean): void {
    if (message.type === 'look') this.#look(run, message, confirmed)
    else this.#take(run, message)
  }

  #fromParticipant({ participant, message }: ParticipantMail, confirmed: boolean): void {
    switch (message.type) {
      case 'vote':
        this.#advance({ kind: 'voted', participant, digest: message.digest, vote: message.vote })
        return
      case 'ack':
        this.#acknowledged(participant, message)
        return
      case 'hazard':
        this.#hazard(participant, message)
        return
      case 'inquiry':
        this.#inquired(participant, message, confirmed)
        return
    }
  }

  #take(run: number, message: CommitRequest | Abort): void {
    const { list, digest } = message
    const reportTo = message.type === 'commit' ? message.reportTo : undefined
    const waiter: Waiter = { run, digest, oneShot: list[0]?.kind === 'oneShot', ...(reportTo && { reportTo }) }
    const record = this.#record
    if (record !== undefined) {
      this.#replyFromRecord(record, waiter)
      return
    }
    this.#leading.commit ??= newCommit(this.#id, parseId(this.#id).mark === 'kept')
    if (!this.#leading.waiters.some((known) => known.run === run && known.digest === digest))
      this.#leading.waiters.push(waiter)
    if (message.type === 'commit') {
      const { operations, steps = logOperationsOf(list, operations) } = message
      const sealed = { list, digest, operations, logOperations: steps }
      this.#advance({
        kind: 'commitRequested',
        sealed,
        begunAtMs: 0,
        endsAtMs: budgetMs,
        trace: undefined,
        isAsked: message.asked,
      })
    } else {
      const sealed = { list, digest, operations: undefined }
      this.#advance({ kind: 'abortRequested', sealed, reason: message.reason, trace: undefined })
    }
  }

  #look(run: number, { ids }: Look, confirmed: boolean): void {
    const space = over(this.#replica.space)
    const found = ids.map((id) => lookUp(this.#record, horizonOf(space), id))
    const epoch = epochOf(space)
    if (confirmed || found.every(({ kind }) => kind === 'recorded'))
      this.#send({ to: 'run', run, message: { type: 'looked', epoch, found } })
  }

  #inquired(participant: ParticipantName, { instance, branches }: Inquiry, confirmed: boolean): void {
    const answers = branches.map((held) => this.#answerHolder(participant, held))
    if (!confirmed && !answers.every(restsOnRecord)) return
    const message = { type: 'inquiryAnswer', answers, horizon: horizonOf(over(this.#replica.space)) } as const
    this.#send({ to: 'participant', participant, instance, message })
  }

  #answerHolder(participant: ParticipantName, held: HeldBranch): ReturnType<typeof answerHolder> & object {
    const { id, digest, token } = held
    const answer = answerHolder(this.#record, horizonOf(over(this.#replica.space)), participant, held)
    if (answer !== 'unknown') return answer
    this.#leading.commit ??= newCommit(id, parseId(id).mark === 'kept')
    const list = trustedList(participant, held)
    const holder = { participant, digest, token }
    this.#advance({ kind: 'inquired', holder, list, endsAtMs: budgetMs, trace: undefined })
    return { id, digest, answer: 'pending' }
  }

  #acknowledged(participant: ParticipantName, { digest, applied, results }: Ack): void {
    this.#deliver({ kind: 'acknowledged', participant, digest, applied, results })
  }

  #hazard(participant: ParticipantName, { digest, kind, note }: HazardReport): void {
    const record = this.#record
    if (record === undefined || record.digest !== digest || !countsHazard(record, participant, kind, newestFormat))
      return
    this.#propose({ kind: 'hazard', id: this.#id, participant, hazard: kind, note })
  }

  #advance(event: CommitEvent, nowMs = 0): void {
    const { commit } = this.#leading
    if (commit === undefined) return
    for (const effect of advanceCommit(commit, event, nowMs, timing)) this.#perform(commit, effect)
  }

  #perform(commit: Commit, effect: CommitEffect): void {
    switch (effect.kind) {
      case 'prepare':
        this.#sendPrepare(commit, effect)
        return
      case 'propose':
        this.#propose(deciding(bare(effect.decision), commit.sealed?.logOperations))
        this.#leading.results = commit.branches.map(({ results }) => results)
        // The rest of its state is in the proposal. From now on it only waits for the result of applying that entry.
        this.#leading.commit = { ...newCommit(commit.id, commit.hasKeptId), stage: commit.stage }
        return
      case 'readOnly': {
        const waiters = this.#leave()
        for (const { run, digest } of waiters)
          this.#reply(run, digest, { kind: digest === commit.sealed?.digest ? 'read-only' : 'pending' })
        return
      }
    }
  }

  #sendPrepare({ sealed }: Commit, effect: Extract<CommitEffect, { kind: 'prepare' }>): void {
    if (sealed === undefined) throw new Error('Broken invariant: prepare without a list.')
    const { participant, instance, operations } = effect
    const { list, digest } = sealed
    this.#send({
      to: 'participant',
      participant,
      instance,
      message: {
        type: 'prepare',
        id: this.#id,
        list,
        digest,
        leftMs: budgetMs,
        // No receiver reads the term. Without it, the same request by two leaders is one message.
        term: 0,
        horizon: horizonOf(over(this.#replica.space)),
        ...(operations === undefined ? {} : { operations }),
      },
    })
  }

  /** Handles the result of applying an entry. Replies carry that result, never the proposal (rule R1). */
  #applied(result: Applied, own: boolean): void {
    if (result.kind === 'changed') return
    if (result.kind === 'done' || result.kind === 'released') {
      if (this.#record?.settled === true) this.#leading.delivery = undefined
      return
    }
    const isDecided = own && this.#leading.commit?.stage === 'deciding'
    const results = isDecided ? this.#leading.results : undefined
    const waiters = isDecided ? this.#leave() : []
    if (result.kind === 'malformed') {
      const reason = { code: reasonCodes.conflict, message: result.found, retryable: false }
      for (const { run, digest } of waiters) this.#reply(run, digest, { kind: 'refused', reason })
      return
    }
    if (result.kind === 'expired') {
      for (const { run, digest } of waiters) this.#reply(run, digest, { kind: 'expired' })
      return
    }
    if (result.kind !== 'recorded') throw new Error(`The search proposes nothing that is applied as ${result.kind}.`)
    const { record } = result
    const [only, ...others] = waiters
    this.begin(record, results, only && others.length === 0 && mayReportToOwner(record, only) ? only.run : undefined)
    // The hazards of the record may have changed.
    this.#deliver({ kind: 'hazardsChanged', record })
    for (const waiter of waiters) this.#replyFromRecord(record, waiter)
  }

  #deliver(event: DeliveryEvent, reportTo?: number): void {
    const { delivery } = this.#leading
    if (delivery === undefined) return
    const { digest, outcome } = delivery.record
    for (const effect of advanceDelivery(delivery, event, 0, timing)) {
      if (effect.kind === 'settled') this.#propose({ kind: 'settled', ids: [this.#id] })
      else if (effect.kind === 'sendOutcome') {
        const { participant, instance, token } = effect
        const horizon = horizonOf(over(this.#replica.space))
        const named = token === undefined ? {} : { token }
        const report = reportTo === undefined ? {} : { reportTo: { inbox: String(reportTo), request: 1 } }
        const message = { type: 'outcome', id: this.#id, digest, outcome, horizon, ...named, ...report } as const
        this.#send({ to: 'participant', participant, instance, message })
      }
    }
  }

  #propose(command: Extract<ModelMessage, { to: 'log' }>['command']): void {
    this.#send({ to: 'log', term: this.#leading.term, command })
  }

  /** Drops the work, and replies to the clients that wait for it. */
  #leave(): readonly Waiter[] {
    const { waiters } = this.#leading
    this.#leading.commit = undefined
    this.#leading.results = undefined
    this.#leading.waiters = []
    return waiters
  }

  #replyFromRecord(record: DecisionRecord, waiter: Waiter): void {
    this.#reply(waiter.run, waiter.digest, replyFrom(record, waiter, record.settled, this.#leading.delivery?.results))
  }

  #reply(run: number, digest: Digest, answer: Decided['answer']): void {
    const epoch = epochOf(over(this.#replica.space))
    this.#send({ to: 'run', run, message: { type: 'decided', id: this.#id, digest, epoch, answer } })
  }

  get #record(): DecisionRecord | undefined {
    return recordIn(this.#replica.space, this.#id)
  }
}

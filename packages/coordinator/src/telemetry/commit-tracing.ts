import { type Context, context, ROOT_CONTEXT, type Span, trace } from '@opentelemetry/api'
import { type Decision, type ParticipantName, type Reason, reasonCodes, type TraceContext } from '@verdict/protocol'
import {
  labels,
  linksTo,
  methodName,
  methods,
  type SpanStarter,
  spanAttributes,
  spanEvents,
  spanNames,
  startChildSpan,
} from '@verdict/protocol/telemetry'
import type { Commit, CommitEvent } from '../core/commit.ts'
import { traceOutcome } from './outcome-span.ts'
import type { RequestSpan } from './request-span.ts'
import { abandon, describeReason, fail, type TraceField, toParticipant, traceOf } from './span.ts'

type Inquired = Extract<CommitEvent, { kind: 'inquired' }>

/** The outcome of a commit, and the reason for an abort. */
export type CommitResult = Pick<Decision, 'outcome' | 'reason'>

/** The span of a prepare, until its participant has voted. */
interface Prepare {
  readonly span: Span
  readonly trace: TraceField
  sent: number
}

/** The spans of one commit at the leader: from its first prepare until its decision is applied. */
export class CommitTracing {
  /** The parent of its spans: the context of the request that began it, or of the inquiry that resumed it. */
  readonly context: Context
  /** The state of the commit in the core. */
  readonly commit: Commit
  /** When its owner first requested the commit. */
  requestedAtMs: number | undefined
  /** The proposed decision. */
  decision: Decision | undefined
  readonly #tracer: SpanStarter
  readonly #takeUp: Span | undefined
  #votes: Span | undefined
  readonly #prepares = new Map<ParticipantName, Prepare>()
  #barrier: Span | undefined
  #decide: Span | undefined
  /** Spans of requests that are linked with this commit. */
  #linkedRequests: Set<Span> | undefined

  constructor(tracer: SpanStarter, commit: Commit, within: Context, takeUp?: Span) {
    this.#tracer = tracer
    this.commit = commit
    this.context = within
    this.#takeUp = takeUp
  }

  /** The spans of a transaction that an inquiry resumed, without a request of its owner. */
  static resumed(tracer: SpanStarter, commit: Commit, { holder, trace: of }: Inquired): CommitTracing {
    const attributes = { [spanAttributes.transaction]: commit.id, [labels.participant]: holder.participant }
    const options = { links: linksTo([of]), attributes }
    const span = tracer.startSpan(spanNames.takeUp, options, ROOT_CONTEXT)
    return new CommitTracing(tracer, commit, trace.setSpan(ROOT_CONTEXT, span), span)
  }

  /** A prepare is sent, the first time or again. Returns the trace field of the message. */
  sendingPrepare(participant: ParticipantName, transaction: TraceContext | undefined): TraceField {
    const existing = this.#prepares.get(participant)
    if (existing !== undefined) {
      existing.sent += 1
      existing.span.addEvent(spanEvents.resent, { [spanAttributes.attempt]: existing.sent })
      return existing.trace
    }
    this.#votes ??= startChildSpan(this.#tracer, spanNames.votes, this.context)
    const method = methodName(participant, methods.prepare)
    const within = trace.setSpan(ROOT_CONTEXT, this.#votes)
    const span = startChildSpan(this.#tracer, method, within, () => toParticipant(method, this.commit.id, participant))
    const prepare = { span, trace: traceOf(span, transaction), sent: 1 }
    this.#prepares.set(participant, prepare)
    return prepare.trace
  }

  /** The owner has asked for the votes. The span of each prepare then covers the wait for its vote. */
  expectingVotes(): void {
    for (const { listed, vote, isAskedByOwner } of this.commit.branches) {
      if (isAskedByOwner && vote === 'awaited' && !this.#prepares.has(listed.participant))
        this.sendingPrepare(listed.participant, undefined)
    }
  }

  /** Links the span of a request with the commit, if that began under another span. */
  joined({ span, context: parent }: RequestSpan): void {
    const under = trace.getSpanContext(this.context)
    if (parent === this.context || under === undefined || !span.isRecording() || this.#linkedRequests?.has(span)) return
    this.#linkedRequests ??= new Set()
    this.#linkedRequests.add(span)
    span.addLink({ context: under })
  }

  /** A vote has arrived, whether it is counted or not. */
  voted(participant: ParticipantName): void {
    const span = this.#prepares.get(participant)?.span
    const branch = this.commit.branches.find(({ listed }) => listed.participant === participant)
    if (span === undefined || branch === undefined || branch.vote === 'awaited') return
    this.#prepares.delete(participant)
    const { vote, reason } = branch
    span.setAttribute(labels.vote, vote)
    if (reason !== undefined) {
      describeReason(span, reason)
      fail(span, reason.code, reason.message)
    }
    span.end()
  }

  /** No more votes are needed. Without a reason all have agreed, or the owner has requested the abort. */
  collected(failure: Reason | undefined): void {
    for (const [participant, { span }] of this.#prepares) {
      const isSilent = failure?.code === reasonCodes.budgetSpent || failure?.participant === participant
      if (failure !== undefined && isSilent) fail(span, failure.code, failure.message)
      span.end()
    }
    if (this.#votes === undefined) return
    if (failure !== undefined) {
      describeReason(this.#votes, failure)
      fail(this.#votes, failure.code, failure.message)
    }
    this.#votes.end()
  }

  /** The decision waits for the barrier of a snapshot. */
  held(): void {
    this.#barrier ??= startChildSpan(this.#tracer, spanNames.barrier, this.context)
  }

  /** Runs `propose` inside the span of the decision. */
  deciding<T>(decision: Decision, propose: () => T): T {
    this.decision = decision
    this.#barrier?.end()
    const options = () => ({ attributes: { [labels.outcome]: decision.outcome } })
    this.#decide = startChildSpan(this.#tracer, spanNames.decide, this.context, options)
    return context.with(trace.setSpan(ROOT_CONTEXT, this.#decide), propose)
  }

  /** The decision was applied. `result` is undefined when nothing was recorded. */
  decided(result: CommitResult | undefined): void {
    for (const span of [this.#decide, this.#takeUp]) {
      if (result !== undefined) span?.setAttribute(labels.outcome, result.outcome)
      span?.end()
    }
    if (this.#takeUp === undefined || result === undefined) return
    const { id, trace: original } = this.commit
    const { outcome, reason } = result
    traceOutcome(this.#tracer, spanNames.recovered, { id, outcome, reason, trace: original }, [this.#takeUp])
  }

  /** The decision was not recorded, or that is unknown here. */
  abandoned(why: string): void {
    const open = [...this.#prepares.values()].map(({ span }) => span)
    for (const span of [...open, this.#votes, this.#barrier, this.#decide, this.#takeUp])
      if (span?.isRecording()) abandon(span, why)
  }
}

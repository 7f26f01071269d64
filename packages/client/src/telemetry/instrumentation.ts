import { context, type Span, SpanKind, SpanStatusCode, TraceFlags, trace } from '@opentelemetry/api'
import type { Request, TraceContext, TransactionId } from '@verdict/protocol'
import { loggableError, snapshotOperation } from '@verdict/protocol/internal'
import {
  contextOf,
  conventions,
  labels,
  linksTo,
  methodName,
  rpcSystem,
  type SpanStarter,
  spanAttributes,
  spanEvents,
  spanNames,
  startChildSpan,
  traceField,
  tracerOf,
} from '@verdict/protocol/telemetry'
import type { Clock } from '@verdict/runtime'
import type { CostCounter } from '../core/cost.ts'
import type { Plan } from '../core/options.ts'
import type { Receipt } from '../core/receipt.ts'
import { ClientMetrics } from './metrics.ts'
import { type Answered, failureOf, resultOf, type SpanResult } from './span-result.ts'
import { version } from './version.ts'

/** Service, operation and transaction of a call. */
export interface CallSite {
  readonly callee: string
  readonly method: string
  readonly id: TransactionId
}

/** A call that has not ended. */
interface Call {
  readonly span: Span
  /** The trace context that all its messages carry. */
  readonly trace: { readonly trace?: TraceContext }
  sent: number
}

/** Spans and metrics of one client. They change nothing but the trace context of requests. */
export class Instrumentation {
  readonly #clock: Clock
  readonly #tracer: SpanStarter = tracerOf('@verdict/client', version)
  readonly metrics: ClientMetrics
  /** The call that begins in this event-loop turn. */
  #beginning: Call | undefined
  /** By the number of the request that a call has opened. */
  readonly #calls = new Map<number, Call>()
  /** Spans of commit requests. */
  readonly #commits = new Map<TransactionId, Span>()

  /** Spans of held leases, by key and token. */
  readonly #holds = new Map<string, Span>()

  constructor(clock: Clock, countsResults: boolean) {
    this.#clock = clock
    this.metrics = new ClientMetrics(countsResults)
  }

  /** Begins the span of a lease. The returned function ends it, with the error if the lease was lost. */
  leaseAcquired(key: string, token: number): (lost?: { readonly code: string; readonly message: string }) => void {
    const attributes = { [spanAttributes.place]: key, [spanAttributes.token]: token }
    const span = this.#tracer.startSpan(spanNames.hold, { root: true, attributes })
    const hold = `${key} ${token}`
    this.#holds.set(hold, span)
    return (lost) => {
      if (!this.#holds.delete(hold)) return
      describe(span, lost === undefined ? {} : { failure: lost })
      span.end()
    }
  }

  /**
   * Runs a transaction in a span, which is active meanwhile: spans of the callback are its children. `costs` has the number of participants,
   * `holds` the required leases.
   */
  transaction<T extends { readonly receipt: Receipt }>(
    { id, holds, about }: Pick<Plan, 'id' | 'holds' | 'about'>,
    mode: 'interactive' | 'one-shot',
    costs: CostCounter,
    run: () => Promise<T>,
  ): Promise<T> {
    const called = about === undefined ? {} : { [spanAttributes.about]: about }
    const attributes = { [spanAttributes.transaction]: id, ...called, [labels.mode]: mode }
    const links = holds.flatMap((step) => {
      const held = step.kind === 'hold' && this.#holds.get(`${step.place} ${step.token}`)
      return held ? [{ context: held.spanContext() }] : []
    })
    const span = this.#tracer.startSpan(spanNames.transaction, { attributes, links })
    return context.with(trace.setSpan(context.active(), span), () =>
      this.#during(
        span,
        run,
        ({ receipt }) => ({ outcome: 'committed', path: receipt.path }),
        (durationMs, ending) => {
          if (costs.branches !== undefined) span.setAttribute(spanAttributes.branches, costs.branches)
          this.metrics.transaction(durationMs, mode, ending)
        },
      ),
    )
  }

  /** Runs a snapshot in a span, which is active meanwhile. */
  snapshot<T extends { readonly attempts: number; readonly heldMs: number }>(
    participants: readonly string[],
    run: () => Promise<T>,
  ): Promise<T> {
    const attributes = { [spanAttributes.snapshotParticipants]: [...participants] }
    const span = this.#tracer.startSpan(spanNames.snapshot, { attributes })
    return this.#within(span, async () => {
      const result = await run()
      span.setAttribute(spanAttributes.snapshotAttempts, result.attempts)
      span.setAttribute(spanAttributes.snapshotHeldMs, result.heldMs)
      return result
    })
  }

  /** Runs a step of the active snapshot in a span. `id` is that of the attempt. */
  snapshotStep<T>(step: string, id: TransactionId, run: () => Promise<T>): Promise<T> {
    const options = () => ({ attributes: { [spanAttributes.transaction]: id } })
    return this.#within(startChildSpan(this.#tracer, `${spanNames.snapshot} ${step}`, context.active(), options), run)
  }

  /** Makes a call in a span, a child of the active one. The request that the call opens in this event-loop turn belongs to it. */
  call<T extends Answered>({ callee, method, id }: CallSite, run: () => Promise<T>): Promise<T> {
    const name = methodName(callee, method)
    const span = startChildSpan(this.#tracer, name, context.active(), () => ({
      kind: SpanKind.CLIENT,
      attributes: {
        [conventions.rpcSystem]: rpcSystem,
        [conventions.rpcMethod]: name,
        [spanAttributes.transaction]: id,
      },
    }))
    this.#beginning = { span, trace: traceField(span.spanContext()), sent: 0 }
    const answer = this.#during(span, run, resultOf, (durationMs, ending) => {
      if (this.#commits.get(id) === span) this.#commits.delete(id)
      // A step of a snapshot that fails is retried, and is no error of the service.
      if (method !== snapshotOperation) this.metrics.call(durationMs, name, ending)
    })
    this.#beginning = undefined
    return answer
  }

  /** Returns a function that later opens a request as part of the call that begins in this event-loop turn, so that the request carries its trace. */
  laterRequests(): <T>(open: () => T) => T {
    const call = this.#beginning
    return (open) => {
      this.#beginning = call && { ...call, sent: 0 }
      try {
        return open()
      } finally {
        this.#beginning = undefined
      }
    }
  }

  /**
   * Returns a function that later makes the delegated calls of the call that begins in this event-loop turn, as children of the participant's span. If the
   * participant has no span, or one in another trace, they are children of the call itself, so that the transaction stays in one trace.
   */
  continuation(): <T>(parent: TraceContext | undefined, run: () => T) => T {
    const active = context.active()
    const call = this.#beginning?.span
    return (parent, run) => {
      const remote = parent && contextOf(parent, active)
      const isInTrace = remote && trace.getSpanContext(remote)?.traceId === call?.spanContext().traceId
      return context.with(isInTrace ? remote : call ? trace.setSpan(active, call) : active, run)
    }
  }

  /** Called when a request is opened. */
  requestOpened(request: number): void {
    this.metrics.requestOpened()
    if (this.#beginning !== undefined) this.#calls.set(request, this.#beginning)
  }

  /** Called for each attempt of a request. */
  requestSent(request: number, message: Request): void {
    const call = this.#calls.get(request)
    if (call !== undefined) {
      call.sent += 1
      if (call.sent > 1 && call.span.isRecording())
        call.span.addEvent(spanEvents.resent, { [spanAttributes.attempt]: call.sent })
      if (message.type === 'commit') this.#commits.set(message.id, call.span)
      Object.assign(message, call.trace)
    } else if (message.type === 'commit') {
      // This request only waits until all branches have applied the commit. Its trace has the span of the commit itself already.
      const known = this.#commits.get(message.id)?.spanContext()
      Object.assign(message, traceField(known && { ...known, traceFlags: TraceFlags.NONE }))
    }
  }

  /** Gives a message the trace context of the request that it is sent with. */
  sentAlong(request: number, message: Request): void {
    Object.assign(message, this.#calls.get(request)?.trace)
  }

  requestClosed(request: number): void {
    this.metrics.requestClosed()
    this.#calls.delete(request)
  }

  /** Runs work in a span that has no metric. */
  #within<T>(span: Span, run: () => Promise<T>): Promise<T> {
    const nothing = (): SpanResult => ({})
    return context.with(trace.setSpan(context.active(), span), () => this.#during(span, run, nothing, nothing))
  }

  async #during<T>(
    span: Span,
    run: () => Promise<T>,
    read: (done: T) => SpanResult,
    measure: (durationMs: number, ending: SpanResult) => void,
  ): Promise<T> {
    const begunMs = this.#clock.nowMs()
    let ending: SpanResult = {}
    try {
      const done = await run()
      ending = read(done)
      return done
    } catch (error) {
      ending = failureOf(error)
      throw error
    } finally {
      measure(this.#clock.nowMs() - begunMs, ending)
      describe(span, ending)
      span.end()
    }
  }
}

function describe(span: Span, { outcome, path, reason, failure, exception, found }: SpanResult): void {
  if (!span.isRecording()) return
  if (found !== undefined) span.addLinks(linksTo([found]))
  if (outcome !== undefined) span.setAttribute(labels.outcome, outcome)
  if (path !== undefined) span.setAttribute(labels.path, path)
  const cause = failure ?? reason
  if (cause !== undefined) {
    span.setAttributes({ [spanAttributes.reasonCode]: cause.code, [spanAttributes.reasonMessage]: cause.message })
  }
  if (exception !== undefined) span.recordException(loggableError(exception))
  if (failure === undefined) return
  span.setAttribute(conventions.errorType, failure.code)
  span.setStatus({ code: SpanStatusCode.ERROR, message: failure.message })
}

import { type Context, ROOT_CONTEXT, type Span, SpanKind, trace } from '@opentelemetry/api'
import { type Abort, type Commit, type Decided, isLogBranch, type Look } from '@verdict/protocol'
import {
  contextOf,
  conventions,
  coordinatorService,
  labels,
  methodName,
  methods,
  rpcSystem,
  type SpanStarter,
  spanAttributes,
} from '@verdict/protocol/telemetry'
import { describeReason, fail, modeOf } from './span.ts'

export type Request = Commit | Abort | Look

/** The span of a request that has had no reply yet. */
export interface RequestSpan {
  /** Identifies copies of a request; undefined for a look, since each copy has a separate reply. */
  readonly requestKey: string | undefined
  readonly span: Span
  /** The context for all work on the request. */
  readonly context: Context
}

/** Starts the server span of a request. */
export function startRequestSpan(tracer: SpanStarter, requestKey: string | undefined, request: Request): RequestSpan {
  const name = methodName(coordinatorService, methods[request.type])
  const attributes = { [conventions.rpcSystem]: rpcSystem, [conventions.rpcMethod]: name, ...attributesOf(request) }
  const options = { kind: SpanKind.SERVER, attributes }
  const span = tracer.startSpan(name, options, contextOf(request.trace, ROOT_CONTEXT))
  return { requestKey, span, context: trace.setSpan(ROOT_CONTEXT, span) }
}

function attributesOf(request: Request): Readonly<Record<string, string | number>> {
  if (request.type === 'look') return { [spanAttributes.inquired]: request.ids.length }
  const { id, list } = request
  return {
    [spanAttributes.transaction]: id,
    [spanAttributes.branches]: list.filter((branch) => !isLogBranch(branch)).length,
    [labels.mode]: modeOf(list),
  }
}

/** Adds the reply to a request's span. */
export function describeReply(span: Span, answer: Decided['answer']): void {
  if (!span.isRecording()) return
  switch (answer.kind) {
    case 'committed':
      span.setAttributes({ [labels.outcome]: 'committed', [labels.path]: 'logged' })
      return
    case 'read-only':
      span.setAttributes({ [labels.outcome]: 'committed', [labels.path]: 'read-only' })
      return
    case 'aborted':
      span.setAttributes({ [labels.outcome]: 'aborted', [labels.path]: 'logged' })
      describeReason(span, answer.reason)
      return
    case 'refused':
      describeReason(span, answer.reason)
      fail(span, answer.reason.code, answer.reason.message)
      return
    case 'expired':
      fail(span, answer.kind, 'nothing of its epoch is recorded any more')
      return
    case 'conflict':
      fail(span, answer.kind, 'the transaction was decided under another list')
      return
    case 'pending':
      fail(span, answer.kind, 'not decided here; the client retries')
      return
  }
}

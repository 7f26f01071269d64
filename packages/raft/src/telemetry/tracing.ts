import { ROOT_CONTEXT, type Span, SpanStatusCode, type Tracer, trace } from '@opentelemetry/api'
import type { Entry, LogIndex, ReplicaId, Term } from '../core/log/entry.ts'
import { labels, proposerEvents, spanAttributes, spanNames } from './names.ts'
import { version } from './version.ts'

/** The maximum number of links of a span. By default, the SDK keeps no more than this. */
const maxLinks = 128

/** The span that was active when a command was proposed, and the command's index. */
interface Proposer {
  readonly span: Span
  readonly index: LogIndex
}

/** A batch that is not yet both on this replica's disk and committed. */
interface Append {
  readonly span: Span
  readonly proposers: Proposer[]
  readonly replicate: Span
  /** Starts with the write. */
  flush: Span | undefined
  lastIndex: LogIndex
  flushed: boolean
  replicated: boolean
}

/**
 * Creates the spans of a leader's log. Proposals without a recording span are ignored, and a batch gets a span only if
 * it contains a proposal that has one. Followers therefore create no spans.
 */
export class LogTracing {
  readonly #replica: ReplicaId
  readonly #tracer: Tracer
  readonly #untaken = new Map<number, Span>()
  /** Batches that were sent to others and wait for this disk, because an earlier write is in progress. */
  #gathering: Append[] = []
  #flushing: Append[] = []
  #replicating: Append[] = []

  constructor(replica: ReplicaId) {
    this.#replica = replica
    this.#tracer = trace.getTracer('@verdict/raft', version)
  }

  /** Records a proposal within the active span. */
  proposed(proposal: number): void {
    const span = trace.getActiveSpan()
    if (span?.isRecording()) this.#untaken.set(proposal, span)
  }

  taken(proposal: number, index: LogIndex): void {
    const span = this.#untaken.get(proposal)
    if (span === undefined) return
    this.#untaken.delete(proposal)
    if (!span.isRecording()) return
    const append = this.#gatheringAppend(index)
    append.lastIndex = index
    if (!append.proposers.some((proposer) => proposer.span === span)) link(append, span)
    append.proposers.push({ span, index })
  }

  refused(proposal: number): void {
    this.#untaken.delete(proposal)
  }

  /** Records the start of a write of all entries that were not written before. */
  writing(term: Term, entries: readonly Entry[]): void {
    const first = entries[0]
    const last = entries.at(-1)
    if (this.#gathering.length === 0 || first === undefined || last === undefined) return
    const attributes = {
      [labels.replica]: this.#replica,
      [spanAttributes.term]: term,
      [spanAttributes.firstIndex]: first.index,
      [spanAttributes.entries]: entries.length,
      [spanAttributes.bytes]: entries.reduce((sum, { command }) => sum + command.length, 0),
    }
    for (const append of this.#gathering) {
      append.span.setAttributes(attributes)
      append.flush = this.#tracer.startSpan(spanNames.flush, {}, trace.setSpan(ROOT_CONTEXT, append.span))
      if (!append.replicated) append.lastIndex = last.index
    }
    this.#flushing = this.#gathering
    this.#gathering = []
  }

  /** Records that the write in progress is on this replica's disk. */
  flushed(): void {
    for (const append of this.#flushing) {
      append.flushed = true
      append.flush?.end()
      for (const { span } of append.proposers) addEventIfRecording(span, proposerEvents.flushed)
      endWhenDone(append)
    }
    this.#flushing = []
  }

  /** Records that entries after `after` and up to `upTo` are committed. Other disks may have them before this one. */
  committed(after: LogIndex, upTo: LogIndex): void {
    if (this.#replicating.length === 0) return
    for (const append of this.#replicating) {
      for (const { span, index } of append.proposers) {
        if (index > after && index <= upTo) addEventIfRecording(span, proposerEvents.replicated)
      }
      if (append.lastIndex > upTo) continue
      append.replicated = true
      append.replicate.end()
      endWhenDone(append)
    }
    this.#replicating = this.#replicating.filter(({ replicated }) => !replicated)
  }

  /** Ends the spans of uncommitted entries, because this replica does not learn their result. */
  abandoned(why: string): void {
    const open = new Set([...this.#gathering, ...this.#flushing, ...this.#replicating])
    this.#gathering = []
    this.#flushing = []
    this.#replicating = []
    for (const { span, flush, flushed, replicate, replicated } of open) {
      const spans = [...(flushed || flush === undefined ? [] : [flush]), ...(replicated ? [] : [replicate])]
      for (const unfinished of [...spans, span]) {
        unfinished.setStatus({ code: SpanStatusCode.ERROR, message: why })
        unfinished.end()
      }
    }
  }

  /** Ends all spans of a replica that has stopped. */
  closed(why: string): void {
    this.#untaken.clear()
    this.abandoned(why)
  }

  /**
   * Returns the batch that a new entry joins. A batch that is already committed, and only waits for this disk, takes no
   * more entries.
   */
  #gatheringAppend(lastIndex: LogIndex): Append {
    const open = this.#gathering.at(-1)
    if (open !== undefined && !open.replicated) return open
    const span = this.#tracer.startSpan(spanNames.append, {}, ROOT_CONTEXT)
    const replicate = this.#tracer.startSpan(spanNames.replicate, {}, trace.setSpan(ROOT_CONTEXT, span))
    const state = { flush: undefined, lastIndex, flushed: false, replicated: false }
    const append: Append = { span, proposers: [], replicate, ...state }
    this.#gathering.push(append)
    this.#replicating.push(append)
    return append
  }
}

/** Links both spans to each other, so that each can be found from the other. */
function link({ span, proposers }: Append, proposer: Span): void {
  if (proposers.length < maxLinks) span.addLink({ context: proposer.spanContext() })
  // The proposer's span may come from an SDK for an API before 1.9.
  if (typeof proposer.addLink === 'function') proposer.addLink({ context: span.spanContext() })
}

/** Adds an event to a span, unless the caller has ended the span in the meantime. */
function addEventIfRecording(span: Span, event: string): void {
  if (span.isRecording()) span.addEvent(event)
}

function endWhenDone({ span, flushed, replicated }: Append): void {
  if (flushed && replicated) span.end()
}

import { setTimeout as sleep } from 'node:timers/promises'
import { labels, methods, spanAttributes, spanNames } from '@verdict/protocol/telemetry'
import type { Span, Trace, TraceBackend } from '../traces/backend.ts'

const patienceMs = 5_000 // ten times what a service waits before it exports; a fault may have hit no transaction
const pollMs = 250
const candidates = 50 // the newest traces of work that was completed for another process

/** A trace that shows one thing. */
export interface Example {
  readonly label: string
  readonly traceId: string
}

/** One trace each of a transaction that was committed, refused and recovered; what is not found is missing. */
export async function findExamples(backend: TraceBackend, signal: AbortSignal): Promise<Example[]> {
  const endsAtMs = performance.now() + patienceMs
  for (;;) {
    const found = await Promise.all([
      transactionThat(backend, 'committed'),
      transactionThat(backend, 'aborted'),
      recovered(backend),
    ])
    const examples = found.flatMap((some) => some ?? [])
    if (found.every((some) => some !== undefined) || performance.now() > endsAtMs || signal.aborted) return examples
    await sleep(pollMs)
  }
}

/** The newest transaction with this outcome that completed in its own trace. */
async function transactionThat(
  backend: TraceBackend,
  outcome: 'committed' | 'aborted',
): Promise<readonly Example[] | undefined> {
  const [trace] = await backend.traces(`name = ${spanNames.transaction} AND "${labels.outcome}" = ${outcome}`, 1)
  if (trace === undefined) return undefined
  return [{ label: outcome === 'committed' ? 'committed' : 'refused', traceId: trace.traceId }]
}

/**
 * A transaction whose outcome came from another process, committed if there is one: from a later leader, from an
 * inquiry of a restarted participant, or from the same leader after its restart. Such work has a separate trace,
 * linked to the transaction's.
 */
async function recovered(backend: TraceBackend): Promise<readonly Example[] | undefined> {
  const outcome = `name $ "/${methods.outcome}" AND parent_span_id = NULL`
  const queries = [
    `name = "${spanNames.takeUp}"`,
    `${outcome} AND "${spanAttributes.attempt}" = NULL`,
    `${outcome} AND kind = CLIENT`,
  ]
  const found = await Promise.all(queries.map((query) => backend.traces(query, candidates)))
  const works = found.flat().flatMap(linkedRoots)
  const first = (outcome: string): Work | undefined =>
    works.find(({ root }) => root.attributes[labels.outcome] === outcome)
  const work = first('committed') ?? first('aborted')
  if (work === undefined) return undefined
  const { root, linked } = work
  return [
    { label: 'recovered', traceId: linked },
    { label: `  by ${root.name}`, traceId: root.traceId },
  ]
}

/** Work for a transaction that is in a separate trace. */
interface Work {
  readonly root: Span
  readonly linked: string
}

function linkedRoots({ spans }: Trace): Work[] {
  return spans
    .filter(({ parentSpanId }) => parentSpanId === undefined)
    .flatMap((root) => (root.links ?? []).map(({ traceId }) => ({ root, linked: traceId })))
}

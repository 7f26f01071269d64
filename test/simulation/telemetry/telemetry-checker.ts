import { context, type HrTime, ROOT_CONTEXT, trace } from '@opentelemetry/api'
import type { ReadableSpan } from '@opentelemetry/sdk-trace'
import { isInDoubt, isTransactionAborted, type Receipt } from '@verdict/client'
import { Simulation } from '@verdict/runtime/simulated'
import { expect, vi } from 'vitest'
import { Verdict } from '../../../packages/client/src/verdict.ts'
import { idOf, parentOf, Recorded } from '../../processes/telemetry/recorded.ts'

interface Result {
  readonly replayed: boolean
  readonly receipt: Receipt
}

/** A call of `transaction` or `submit` that has ended. */
interface Request {
  readonly spanId: string
  readonly hasKey: boolean
  readonly result?: Result
  readonly error?: unknown
}

type Method = (work: unknown, options?: object) => Promise<Result>

/** A turn of the event loop is no wait. */
const maxGapMs = 2

/**
 * Runs any simulation with an SDK, and checks its spans and metrics against what the callers got. A callback that takes
 * time outside of its calls needs a span of its own.
 * @returns the causes of the waits
 */
export async function checkTelemetry(simulate: () => Promise<unknown>): Promise<string[]> {
  using recorded = new Recorded()
  const requests: Request[] = []
  using _time = followSimulations()
  using _transactions = watchRequests('transaction', requests)
  using _submits = watchRequests('submit', requests)
  await simulate()
  expect(requests.length).toBeGreaterThan(0)
  // A participant's wait lies within a call, and has the time of its own clock.
  const spans = recorded.spans.filter(({ instrumentationScope }) => !instrumentationScope.name.endsWith('participant'))
  const children = Map.groupBy(spans, parentOf)
  for (const span of spans)
    if (span.name === 'transaction' || span.name === 'request') checkCovered(span, children.get(idOf(span)) ?? [])
  for (const request of requests) checkOutcome(request, children.get(request.spanId) ?? [])
  await checkCounts(recorded, requests)
  const waits = recorded.spans.filter(({ name }) => name === 'wait')
  return [...new Set(waits.map(({ attributes }) => String(attributes['verdict.wait.for'])))]
}

/** Gives the SDK virtual time. Unlike `Recorded.follow`, it also does so between the runs of a simulation. */
function followSimulations(): Disposable {
  const runUntil = Reflect.get(Simulation.prototype, 'runUntil')
  const [dateNow, performanceNow] = [Date.now, Reflect.get(performance, 'now')]
  Simulation.prototype.runUntil = function (this: Simulation, condition, bound) {
    const follow = (): void => {
      Date.now = performance.now = () => this.nowMs
    }
    follow()
    this.afterEachStep(follow)
    const running = runUntil.call(this, condition, bound)
    follow() // the run has just replaced the clocks
    return running
  }
  return {
    [Symbol.dispose]() {
      Simulation.prototype.runUntil = runUntil
      Date.now = dateNow
      performance.now = performanceNow
    },
  }
}

/** Gives each call a span, as an HTTP server would. */
function watchRequests(name: 'transaction' | 'submit', requests: Request[]): Disposable {
  const methods = Verdict.prototype as unknown as Record<typeof name, Method>
  const original = methods[name]
  return vi.spyOn(methods, name).mockImplementation(function (this: unknown, work, options) {
    const span = trace.getTracer('test').startSpan('request', { root: true })
    const running = context.with(trace.setSpan(ROOT_CONTEXT, span), () => original.call(this, work, options))
    const end = (ending: Pick<Request, 'result' | 'error'>): void => {
      requests.push({ spanId: span.spanContext().spanId, hasKey: 'idempotencyKey' in Object(options), ...ending })
      span.end()
    }
    void running.then(
      (result) => end({ result }),
      (error: unknown) => end({ error }),
    )
    return running
  })
}

function checkCovered(span: ReadableSpan, children: readonly ReadableSpan[]): void {
  const msOf = ([seconds, nanos]: HrTime): number => seconds * 1e3 + nanos / 1e6
  let coveredMs = msOf(span.startTime)
  const end = { name: 'its end', startTime: span.endTime, endTime: span.endTime }
  for (const { name, startTime, endTime } of [...children, end]) {
    const gapMs = Math.min(msOf(startTime), msOf(span.endTime)) - coveredMs
    if (gapMs > maxGapMs)
      throw new Error(`A ${span.name} has a gap of ${gapMs} ms before ${name}: ${JSON.stringify(span.attributes)}`)
    coveredMs = Math.max(coveredMs, msOf(endTime))
  }
}

function checkOutcome({ hasKey, result }: Request, children: readonly ReadableSpan[]): void {
  const spans = children.filter(({ name }) => name === 'transaction').map(({ attributes }) => attributes)
  if (hasKey) expect(spans).toHaveLength(1)
  const committed = spans
    .filter((span) => span['verdict.outcome'] === 'committed')
    .map((span) => [span['verdict.transaction.id'], span['verdict.transaction.replayed'] === true])
  expect(committed).toEqual(result ? [[result.receipt.id, result.replayed]] : [])
}

async function checkCounts(recorded: Recorded, requests: readonly Request[]): Promise<void> {
  const count = async (metric: string, outcome?: string): Promise<number> =>
    (await recorded.points(`verdict.client.${metric}`))
      .filter(({ attributes }) => attributes['verdict.outcome'] === outcome)
      .reduce((sum, { value }) => sum + (typeof value === 'number' ? value : value.count), 0)
  const commits = requests.flatMap(({ result }) => (result?.replayed === false ? [result.receipt] : []))
  // A key that could not be checked counts as the abort that has caused it.
  const failures = requests.filter(
    ({ error }) => isInDoubt(error) || isTransactionAborted(error) || isTransactionAborted(Object(error).cause),
  )
  expect({
    committed: await count('transaction.duration', 'committed'),
    replayed: await count('transaction.duration', 'replayed'),
    inDoubt: await count('transaction.duration', 'in-doubt'),
    results: await count('results'),
  }).toEqual({
    committed: commits.length,
    replayed: requests.filter(({ result }) => result?.replayed).length,
    inDoubt: requests.filter(({ error }) => isInDoubt(error)).length,
    results: commits.flatMap(({ participants }) => participants).length + failures.length,
  })
}

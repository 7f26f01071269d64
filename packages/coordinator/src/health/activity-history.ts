import type { Key, OwnerName, ParticipantName } from '@verdict/protocol'
import {
  type ActivityPeriod,
  type ActivityReport,
  type ActivitySummary,
  type FailureCause,
  FailureWindow,
  historyMs,
  type LabelledTransaction,
  LatestResults,
  type ListedTransaction,
  latencyClasses,
  maxActivityEntries,
  otherAborts,
  percentileMs,
  type RecentFailures,
} from '@verdict/protocol/internal'
import { BoundedMap } from '@verdict/runtime/internal'
import { ClientReaches } from './client-reaches.ts'
import { CommitHistory } from './commit-history.ts'

/** The resolution of the charts. A busy client sends three reports in this time. */
const periodMs = 15_000

/** Participants, and locks, whose failures are counted. Beyond it, the one that was reported longest ago is dropped. */
const maxSubjects = 256

/** The latest labelled transactions that can be searched, in about 15 MB of memory. */
export const maxLabelled = 50_000

/** The commits that the console lists. It lists as many other results, and all must fit into the leader's status. */
export const maxListed = 100

/** Overload is summed over this many periods, the last of which has not ended yet. */
const overloadPeriods = 3

type Overload = NonNullable<ActivitySummary['overloads']>[number]

const inDoubtCause: FailureCause = {
  code: 'in-doubt',
  message: 'The client did not learn the outcome within the time limit of the transaction.',
  retryable: true,
}

/** A business refusal may have the same code as a failure. */
function keyOf({ code, isFailure }: { readonly code: string; readonly isFailure: boolean }): string {
  return `${isFailure} ${code}`
}

/** The sums of one period. */
class Period {
  readonly counts = { logged: 0, onePhase: 0, readOnly: 0, inDoubt: 0 }
  readonly latencies = Array.from({ length: latencyClasses }, () => 0)
  readonly aborts = new Map<string, ActivityPeriod['aborts'][number]>()
  readonly overloads = new BoundedMap<string, Overload>(maxSubjects)

  add(
    counts: Period['counts'],
    latencies: readonly number[],
    aborts: Iterable<ActivityPeriod['aborts'][number]>,
  ): void {
    for (const name of ['logged', 'onePhase', 'readOnly', 'inDoubt'] as const) this.counts[name] += counts[name]
    for (const [at, count] of latencies.entries()) this.latencies[at] = (this.latencies[at] ?? 0) + count
    for (const abort of aborts) {
      const fits = this.aborts.has(keyOf(abort)) || this.aborts.size < (abort.isFailure ? 2 : 1) * maxActivityEntries
      const reason = fits ? abort : { code: otherAborts, isFailure: false }
      const key = keyOf(reason)
      this.aborts.set(key, { ...reason, count: abort.count + (this.aborts.get(key)?.count ?? 0) })
    }
  }

  addOverload(overload: Overload): void {
    const key = `${overload.owner} ${overload.route ?? ''}`
    this.overloads.set(key, { ...overload, count: overload.count + (this.overloads.get(key)?.count ?? 0) })
  }

  summary(): ActivityPeriod {
    const p50Ms = percentileMs(this.latencies, 0.5)
    const p99Ms = percentileMs(this.latencies, 0.99)
    const aborts = [...this.aborts.values()].toSorted((one, other) => other.count - one.count)
    return { ...this.counts, aborts, ...(p50Ms !== undefined && p99Ms !== undefined && { p50Ms, p99Ms }) }
  }
}

/** The reports of all clients in the last 15 minutes. It is kept in memory, and does no I/O. */
export class ActivityHistory {
  readonly reaches: ClientReaches = new ClientReaches()
  readonly #startMs: number
  /** By their number since the start. */
  readonly #periods = new Map<number, Period>()
  readonly #recent = new FailureWindow()
  readonly #participants = new BoundedMap<ParticipantName, FailureWindow>(maxSubjects)
  readonly #locks = new BoundedMap<Key, FailureWindow>(maxSubjects)
  readonly #commits = new CommitHistory()
  readonly #listed = new LatestResults<ListedTransaction & { readonly reportedAtMs: number }>(maxListed)
  /** A ring buffer. */
  readonly #labelled: (LabelledTransaction & { readonly atMs: number })[] = []
  #labels = 0

  constructor(nowMs: number) {
    this.#startMs = nowMs
  }

  add(nowMs: number, report: ActivityReport, owner?: OwnerName): void {
    if (owner !== undefined) {
      this.#commits.add(nowMs, owner, report)
      this.reaches.add(nowMs, owner, report)
      for (const overload of report.overloads ?? []) this.#periodAt(nowMs).addOverload({ ...overload, owner })
    }
    const { logged, onePhase, readOnly, inDoubt, latencies, aborts, commits, lockTimeouts, labelled } = report
    const reasons = aborts.map(({ code, count, cause }) => ({ code, count, isFailure: cause !== undefined }))
    this.#periodAt(nowMs).add(report, latencies, reasons)
    this.#recent.add(nowMs, logged + onePhase + readOnly)
    if (inDoubt > 0) this.#recent.add(nowMs, inDoubt, inDoubtCause)
    for (const { participant, count } of commits) windowOf(this.#participants, participant).add(nowMs, count)
    for (const { participant, count, cause } of aborts) {
      this.#recent.add(nowMs, count, participant === undefined ? cause : undefined)
      if (participant !== undefined) windowOf(this.#participants, participant).add(nowMs, count, cause)
    }
    for (const { key, count, message } of lockTimeouts)
      windowOf(this.#locks, key).add(nowMs, count, { code: 'lease-unavailable', message, retryable: true })
    for (const transaction of report.transactions ?? []) this.#listed.add({ ...transaction, reportedAtMs: nowMs })
    for (const transaction of labelled) {
      this.#labelled[this.#labels % maxLabelled] = { ...transaction, atMs: nowMs }
      this.#labels += 1
    }
  }

  summary(nowMs: number): ActivitySummary {
    const last = this.#numberAt(nowMs)
    const length = Math.min(last + 1, historyMs / periodMs)
    const periods = Array.from({ length }, (_, at) => this.#periods.get(last - length + 1 + at) ?? new Period())
    const total = new Period()
    for (const { counts, latencies, aborts } of periods) total.add(counts, latencies, aborts.values())
    for (const period of periods.slice(-overloadPeriods))
      for (const overload of period.overloads.values()) total.addOverload(overload)
    const overloads = [...total.overloads.values()].toSorted((one, other) => other.count - one.count)
    return {
      periodMs,
      periods: periods.map((period) => period.summary()),
      total: total.summary(),
      recent: this.#recent.read(nowMs),
      participants: readAll(this.#participants, nowMs).map(([participant, recent]) => ({ participant, ...recent })),
      locks: readAll(this.#locks, nowMs).map(([key, recent]) => ({ key, ...recent })),
      transactions: this.#listed
        .list()
        .flatMap(({ reportedAtMs, ...listed }) => (nowMs - reportedAtMs < historyMs ? [listed] : [])),
      ...(overloads.length > 0 && { overloads: overloads.slice(0, maxActivityEntries) }),
      ...this.#commits.summary(nowMs),
    }
  }

  /** The labelled transactions that clients have reported, in no particular order. `atMs` is the time of the report. */
  get labelled(): readonly (LabelledTransaction & { readonly atMs: number })[] {
    return this.#labelled
  }

  #numberAt(nowMs: number): number {
    return Math.floor((nowMs - this.#startMs) / periodMs)
  }

  #periodAt(nowMs: number): Period {
    const number = this.#numberAt(nowMs)
    const found = this.#periods.get(number)
    if (found !== undefined) return found
    for (const old of this.#periods.keys()) if (old <= number - historyMs / periodMs) this.#periods.delete(old)
    const period = new Period()
    this.#periods.set(number, period)
    return period
  }
}

function windowOf<K>(windows: BoundedMap<K, FailureWindow>, key: K): FailureWindow {
  const window = windows.get(key) ?? new FailureWindow()
  windows.set(key, window)
  return window
}

function readAll<K>(windows: ReadonlyMap<K, FailureWindow>, nowMs: number): readonly (readonly [K, RecentFailures])[] {
  return [...windows].map(([key, window]) => [key, window.read(nowMs)] as const).filter(([, { total }]) => total > 0)
}

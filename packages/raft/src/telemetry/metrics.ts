import {
  type Attributes,
  type Counter,
  type Gauge,
  type Histogram,
  metrics as instruments,
  type ObservableResult,
} from '@opentelemetry/api'
import type { OverloadLimit } from '../core/leader/effect.ts'
import type { LogIndex, ReplicaId } from '../core/log/entry.ts'
import { labels, metrics } from './names.ts'
import { version } from './version.ts'

const millisecondsPerSecond = 1000

/** Values that are read when metrics are collected. */
export interface Observed {
  readonly proposalsWaiting: () => number
  readonly silentFollowers: () => number
}

/**
 * The metrics of one replica. The meter is requested when the replica is created, because one that is requested before
 * an SDK is set up records nothing.
 */
export class ReplicaMetrics {
  readonly #attributes: Attributes
  readonly #flushes: Histogram
  readonly #replications: Histogram
  readonly #leaderChanges: Counter
  readonly #refusals: Counter
  readonly #leads: Gauge
  readonly #unobserve: () => void
  /** Batches that this leader has written and that are not committed, in the order of the log. */
  #replicating: { readonly lastIndex: LogIndex; readonly startMs: number }[] = []

  constructor(replica: ReplicaId, { proposalsWaiting, silentFollowers }: Observed) {
    const meter = instruments.getMeter('@verdict/raft', version)
    this.#attributes = { [labels.replica]: replica }
    this.#flushes = meter.createHistogram(metrics.flush.name, metrics.flush.options)
    this.#replications = meter.createHistogram(metrics.replication.name, metrics.replication.options)
    this.#leaderChanges = meter.createCounter(metrics.leaderChanges.name, metrics.leaderChanges.options)
    this.#refusals = meter.createCounter(metrics.refusals.name, metrics.refusals.options)
    this.#leads = meter.createGauge(metrics.leading.name, metrics.leading.options)
    const waiting = meter.createObservableUpDownCounter(metrics.proposalsWaiting.name, metrics.proposalsWaiting.options)
    const silent = meter.createObservableUpDownCounter(metrics.silentFollowers.name, metrics.silentFollowers.options)
    const observeWaiting = (result: ObservableResult): void => result.observe(proposalsWaiting(), this.#attributes)
    const observeSilent = (result: ObservableResult): void => result.observe(silentFollowers(), this.#attributes)
    waiting.addCallback(observeWaiting)
    silent.addCallback(observeSilent)
    this.#unobserve = () => {
      waiting.removeCallback(observeWaiting)
      silent.removeCallback(observeSilent)
    }
    this.leading(false)
  }

  leading(leads: boolean): void {
    this.#leads.record(leads ? 1 : 0, this.#attributes)
  }

  /** Records that a leader has begun to write the entries up to this one, at this monotonic time. */
  writing(lastIndex: LogIndex, startMs: number): void {
    this.#replicating.push({ lastIndex, startMs })
  }

  flushed(durationMs: number): void {
    this.#flushes.record(durationMs / millisecondsPerSecond, this.#attributes)
  }

  committed(upTo: LogIndex, nowMs: number): void {
    let first = this.#replicating[0]
    while (first !== undefined && first.lastIndex <= upTo) {
      this.#replications.record((nowMs - first.startMs) / millisecondsPerSecond, this.#attributes)
      this.#replicating.shift()
      first = this.#replicating[0]
    }
  }

  abandoned(): void {
    this.#replicating = []
  }

  leaderChanged(): void {
    this.#leaderChanges.add(1, this.#attributes)
  }

  refused(limit: OverloadLimit): void {
    this.#refusals.add(1, { ...this.#attributes, [labels.limit]: limit })
  }

  /** Stops reading values of the replica. */
  stop(): void {
    this.leading(false)
    this.#unobserve()
  }
}

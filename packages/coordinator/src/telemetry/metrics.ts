import {
  type Attributes,
  type Counter,
  type Histogram,
  metrics as instruments,
  type Meter,
  type ObservableResult,
} from '@opentelemetry/api'
import type { DecisionRecord, HazardKind, Outcome, ParticipantName, TroubleKind, Vote } from '@verdict/protocol'
import { type BackupReport, ifRecording, isBackupFailing, type ServerReport, version } from '@verdict/protocol/internal'
import {
  BoundedLabel,
  codeLabel,
  conventions,
  labels,
  type MetricDefinition,
  metrics,
  otherLabel,
} from '@verdict/protocol/telemetry'
import type { ReplicaId } from '@verdict/raft'
import type { CoordinatorSettings } from '../core/settings.ts'

/** Values that are read whenever metrics are collected. */
export interface CoordinatorGauges {
  /** Transactions that votes are collected for. */
  readonly underway: () => number
  /** Transactions that are decided and not settled: their number, and the age of the oldest. */
  readonly inDoubt: () => number
  readonly oldestInDoubtMs: () => number
  /** Transactions with an open hazard. */
  readonly hazardous: () => number
  /** Stuck transactions and branches. */
  readonly troubles: (kind: TroubleKind) => number
  /** Sessions of clients, and all their claims. */
  readonly sessions: () => number
  readonly claims: () => number
  /** The links and backups of the replica's server, if it runs in one. */
  readonly server?: () => ServerReport | undefined
}

/** The labels of a decided transaction. */
export interface DecidedCommit {
  readonly outcome: Outcome
  readonly path: 'logged' | 'read-only'
  readonly mode: 'interactive' | 'one-shot'
}

const msPerSecond = 1_000

const troubleKinds: readonly TroubleKind[] = ['quarantined', 'failing', 'overdue', 'poisoned']

/**
 * The metrics of one replica of a group. Made when the replica starts, because an instrument that is older than the SDK
 * records nothing.
 */
export class CoordinatorMetrics {
  readonly #replicaLabels: Attributes
  readonly #meter: Meter
  readonly #participants = new BoundedLabel()
  readonly #commits: Histogram | undefined
  readonly #decisions: Counter | undefined
  readonly #votes: Counter | undefined
  readonly #hazards: Counter | undefined
  readonly #refusals: Counter | undefined
  readonly #senders = new BoundedLabel()
  readonly #unusables: Counter | undefined

  constructor(replica: ReplicaId) {
    this.#meter = instruments.getMeter('@verdict/coordinator', version)
    const meter = ifRecording(this.#meter)
    const counter = ({ name, options }: MetricDefinition): Counter | undefined => meter?.createCounter(name, options)
    this.#replicaLabels = { [labels.replica]: replica }
    this.#commits = meter?.createHistogram(metrics.coordinatorCommit.name, metrics.coordinatorCommit.options)
    this.#decisions = counter(metrics.coordinatorDecisions)
    this.#votes = counter(metrics.coordinatorVotes)
    this.#hazards = counter(metrics.coordinatorHazards)
    this.#refusals = counter(metrics.refusals)
    this.#unusables = counter(metrics.unusable)
  }

  /** A commit that its owner requested was decided. */
  committed(durationMs: number, { outcome, path, mode }: DecidedCommit): void {
    const attributes = { ...this.#replicaLabels, [labels.outcome]: outcome, [labels.path]: path, [labels.mode]: mode }
    this.#commits?.record(durationMs / msPerSecond, attributes)
  }

  recorded({ outcome, reason }: DecisionRecord): void {
    const cause = reason === undefined ? {} : { [conventions.errorType]: codeLabel(reason.code) }
    this.#decisions?.add(1, { ...this.#replicaLabels, [labels.outcome]: outcome, ...cause })
  }

  voted(participant: ParticipantName, vote: Vote): void {
    const cause = vote.kind === 'refused' ? { [conventions.errorType]: codeLabel(vote.reason.code) } : {}
    this.#votes?.add(1, {
      ...this.#replicaLabels,
      [labels.participant]: this.#participants.label(participant),
      [labels.vote]: vote.kind,
      ...cause,
    })
  }

  hazard(participant: ParticipantName, hazard: HazardKind): void {
    this.#hazards?.add(1, {
      ...this.#replicaLabels,
      [labels.participant]: this.#participants.label(participant),
      [labels.hazard]: hazard,
    })
  }

  /** A message could not be used. */
  unusable(sender: string = otherLabel): void {
    this.#unusables?.add(1, { ...this.#replicaLabels, [labels.sender]: this.#senders.label(sender) })
  }

  refused(limit: keyof CoordinatorSettings): void {
    this.#refusals?.add(1, { ...this.#replicaLabels, [labels.limit]: limit })
  }

  /** Reads these gauges at each collection. Returns a function that stops it. */
  observe({
    underway,
    inDoubt,
    oldestInDoubtMs,
    hazardous,
    troubles,
    sessions,
    claims,
    server,
  }: CoordinatorGauges): () => void {
    const counter = ({ name, options }: MetricDefinition) => this.#meter.createObservableUpDownCounter(name, options)
    const gauges = [
      { gauge: counter(metrics.coordinatorUnderway), read: underway },
      { gauge: counter(metrics.coordinatorInDoubt), read: inDoubt },
      { gauge: counter(metrics.coordinatorHazardous), read: hazardous },
      { gauge: counter(metrics.coordinatorSessions), read: sessions },
      { gauge: counter(metrics.coordinatorClaims), read: claims },
      {
        gauge: this.#meter.createObservableGauge(
          metrics.coordinatorInDoubtAge.name,
          metrics.coordinatorInDoubtAge.options,
        ),
        read: () => oldestInDoubtMs() / msPerSecond,
      },
    ].map(({ gauge, read }) => ({
      gauge,
      report: (result: ObservableResult) => result.observe(read(), this.#replicaLabels),
    }))
    const troubled = {
      gauge: counter(metrics.coordinatorTroubled),
      report: (result: ObservableResult) => {
        for (const kind of troubleKinds)
          result.observe(troubles(kind), { ...this.#replicaLabels, [labels.trouble]: kind })
      },
    }
    const silences = {
      gauge: this.#meter.createObservableGauge(metrics.peerSilence.name, metrics.peerSilence.options),
      report: (result: ObservableResult) => {
        const { name: own, peers = [] } = server?.() ?? {}
        for (const { name, silentMs } of peers)
          result.observe(silentMs / msPerSecond, { [labels.server]: own, [labels.peer]: name })
      },
    }
    const ofBackups = ({ name, options }: MetricDefinition, read: (backups: BackupReport) => number | undefined) => ({
      gauge: this.#meter.createObservableGauge(name, options),
      report: (result: ObservableResult) => {
        const { name: own, backups } = server?.() ?? {}
        const value = backups && read(backups)
        if (value !== undefined) result.observe(value, { [labels.server]: own })
      },
    })
    const all = [
      ...gauges,
      troubled,
      silences,
      ofBackups(metrics.backupAge, ({ ageMs }) => (ageMs === undefined ? undefined : ageMs / msPerSecond)),
      ofBackups(metrics.backupFailing, (backups) => Number(isBackupFailing(backups))),
    ]
    for (const { gauge, report } of all) gauge.addCallback(report)
    return () => {
      for (const { gauge, report } of all) gauge.removeCallback(report)
    }
  }
}

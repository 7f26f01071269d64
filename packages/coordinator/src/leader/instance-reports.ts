import { type InstanceReport, maxIdsPerMessage, type ParticipantName, type RunningInstance } from '@verdict/protocol'
import type { LeaderContext } from './leader-context.ts'

/** Shortest pause between two requests to all instances, however many tools look. Each instance examines its store for a report. */
const pauseMs = 5_000

/** How long a report is shown. Two requests or reports may be lost. */
const shownMs = 3 * pauseMs

/** What the running instances report of themselves. Reports are requested only while an operator looks at them. */
export class InstanceReports {
  readonly #context: Pick<LeaderContext, 'clock' | 'announce'>
  readonly #received = new Map<string, { readonly instance: Omit<RunningInstance, 'ageMs'>; readonly atMs: number }>()
  #requestedMs = -Infinity

  constructor(context: Pick<LeaderContext, 'clock' | 'announce'>) {
    this.#context = context
  }

  /** Returns the reports of the last seconds, and requests new ones if the last request is old. */
  look(): readonly RunningInstance[] {
    const nowMs = this.#context.clock.nowMs()
    if (nowMs - this.#requestedMs >= pauseMs) {
      this.#requestedMs = nowMs
      this.#context.announce({ report: true })
    }
    for (const [key, { atMs }] of this.#received) if (nowMs - atMs >= shownMs) this.#received.delete(key)
    return [...this.#received.values()].map(({ instance, atMs }) => ({ ...instance, ageMs: Math.round(nowMs - atMs) }))
  }

  /** Keeps a report. Beyond the limit of a message the oldest one is dropped, and without a request all are. */
  reported(participant: ParticipantName, report: InstanceReport): void {
    const { type: _, ...facts } = report
    const atMs = this.#context.clock.nowMs()
    if (atMs - this.#requestedMs >= shownMs) return
    const key = `${participant} ${facts.instance}`
    this.#received.delete(key)
    this.#received.set(key, { instance: { participant, ...facts }, atMs })
    const [oldest] = this.#received.keys()
    if (oldest !== undefined && this.#received.size > maxIdsPerMessage) this.#received.delete(oldest)
  }
}

import type { ParticipantName } from '@verdict/protocol'
import { historyMs, type LockWaitReport, maxCycleLength, type RecentDeadlocks } from '@verdict/protocol/internal'
import type { Timer } from '@verdict/runtime'
import type { LeaderContext } from '../leader/leader-context.ts'
import { type DetectorEffect, WaitGraph } from './core/wait-graph.ts'

/**
 * A search of the graph is delayed by a millisecond for this many waits, which bounds its share of the leader's time.
 */
const waitsPerMs = 50

const minuteMs = 60_000

type Context = Pick<LeaderContext, 'group' | 'term' | 'clock' | 'publisher' | 'announce' | 'announcement'>

/**
 * Breaks deadlocks across participants: passes their reports to the wait-for graph, and sends its queries and victims.
 * Nothing is logged.
 */
export class DeadlockDetector {
  readonly #context: Context
  readonly #graph: WaitGraph
  /** The number of deadlocks in each of the last minutes. */
  readonly #counts = new Map<number, number>()
  #latest: { readonly cycle: RecentDeadlocks['cycle']; readonly atMs: number } | undefined
  #timer: Timer | undefined

  constructor(context: Context) {
    this.#context = context
    this.#graph = new WaitGraph(context.group, context.term)
  }

  reported(participant: ParticipantName, report: LockWaitReport): void {
    const { clock } = this.#context
    this.#graph.add(participant, report, clock.nowMs())
    if (this.#timer !== undefined) return
    const delayMs = Math.floor(this.#graph.size / waitsPerMs)
    if (delayMs === 0) this.#detect()
    else this.#timer = clock.after(delayMs, () => this.#detect())
  }

  /** The deadlocks of the last 15 minutes, for operators. */
  get recent(): RecentDeadlocks | undefined {
    const nowMs = this.#context.clock.nowMs()
    this.#forget(nowMs)
    if (this.#latest === undefined || this.#counts.size === 0) return undefined
    const count = [...this.#counts.values()].reduce((sum, each) => sum + each, 0)
    return { count, cycle: this.#latest.cycle, ageMs: Math.round(nowMs - this.#latest.atMs) }
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #detect(): void {
    this.#timer = undefined
    for (const effect of this.#graph.detect(this.#context.clock.nowMs())) this.#perform(effect)
  }

  #perform(effect: DetectorEffect): void {
    const { clock, publisher, announce, announcement } = this.#context
    if (effect.kind === 'query') {
      const { site, query: waits } = effect
      if (site === undefined) announce({ waits })
      else publisher.probe(site.participant, site.instance, { ...announcement(), waits })
      return
    }
    const { site, id, token } = effect
    const cycle = effect.cycle.slice(0, maxCycleLength)
    const { length } = effect.cycle
    publisher.send(site.participant, site.instance, {
      type: 'victim',
      id,
      token,
      cycle,
      length,
      horizon: announcement().horizon,
    })
    const atMs = clock.nowMs()
    const minute = Math.floor(atMs / minuteMs)
    this.#forget(atMs)
    this.#counts.set(minute, (this.#counts.get(minute) ?? 0) + 1)
    this.#latest = { cycle, atMs }
  }

  #forget(nowMs: number): void {
    for (const minute of this.#counts.keys()) if (nowMs - minute * minuteMs > historyMs) this.#counts.delete(minute)
  }
}

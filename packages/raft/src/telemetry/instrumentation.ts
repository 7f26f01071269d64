import { context, ROOT_CONTEXT } from '@opentelemetry/api'
import type { Clock } from '@verdict/runtime'
import type { Effect, OverloadLimit } from '../core/leader/effect.ts'
import { isSilent } from '../core/leader/failure-detector.ts'
import type { RaftEvent } from '../core/leader/observer-event.ts'
import type { RaftState } from '../core/leader/state.ts'
import type { LogIndex } from '../core/log/entry.ts'
import { ReplicaMetrics } from './metrics.ts'
import { LogTracing } from './tracing.ts'

/** Records spans and metrics of one replica. It observes the replica and never changes its state. */
export class Instrumentation {
  readonly #state: RaftState
  readonly #clock: Clock
  readonly #tracing: LogTracing
  readonly #metering: ReplicaMetrics
  #writeStartMs = 0
  #committedIndex: LogIndex

  constructor(state: RaftState, clock: Clock, proposalsWaiting: () => number) {
    this.#state = state
    this.#clock = clock
    this.#tracing = new LogTracing(state.id)
    this.#metering = new ReplicaMetrics(state.id, { proposalsWaiting, silentFollowers: () => silentFollowers(state) })
    this.#committedIndex = state.commitIndex
  }

  /** Runs a function outside of any trace, because it serves many callers. */
  untraced(run: () => void): void {
    if (context.active() === ROOT_CONTEXT) run()
    else context.with(ROOT_CONTEXT, run)
  }

  /** Records a proposal within the active span. */
  proposed(proposal: number): void {
    this.#tracing.proposed(proposal)
  }

  /** Counts a proposal or read that was refused before it reached the core. */
  refused(limit: OverloadLimit): void {
    this.#metering.refused(limit)
  }

  /** Called directly before an effect is performed. */
  performing(effect: Effect): void {
    switch (effect.kind) {
      case 'proposalTaken':
        this.#tracing.taken(effect.proposal, effect.index)
        return
      case 'proposalRefused':
        this.#tracing.refused(effect.proposal)
        if (effect.why !== 'notLeader') this.#metering.refused(effect.why)
        return
      case 'readRefused':
        if (effect.why !== 'notLeader') this.#metering.refused(effect.why)
        return
      case 'proposalsUncertain':
        this.#tracing.abandoned('leadership was lost; a later leader may commit it')
        this.#metering.abandoned()
        return
      case 'persist':
        this.#writing(effect)
        return
      case 'apply':
        this.#committed()
        return
      case 'notice':
        this.#noticed(effect.event)
        return
      case 'send':
      case 'load':
      case 'changeTaken':
      case 'changeRefused':
      case 'transferEnded':
      case 'readConfirmed':
      case 'stopped':
        return
    }
  }

  /** Records that the write in progress is on disk, and returns its duration. */
  flushed(): number {
    const flushMs = this.#clock.nowMs() - this.#writeStartMs
    this.#tracing.flushed()
    this.#metering.flushed(flushMs)
    return flushMs
  }

  closed(cause: Error | undefined): void {
    this.#tracing.closed(cause === undefined ? 'the replica stopped' : `the replica failed: ${cause.message}`)
    this.#metering.stop()
  }

  #noticed(event: RaftEvent): void {
    if (event.kind === 'becameLeader') this.#metering.leading(true)
    if (event.kind === 'lostLeadership') this.#metering.leading(false)
    if (event.kind === 'leaderChanged' && event.leader !== undefined) this.#metering.leaderChanged()
  }

  #writing({ entries }: Effect & { readonly kind: 'persist' }): void {
    this.#writeStartMs = this.#clock.nowMs()
    const { role, commitIndex } = this.#state
    const last = entries.at(-1)
    if (role.kind !== 'leader' || last === undefined) return
    this.#tracing.writing(role.term, entries)
    // If the other disks were faster, the entries are committed already, and no caller waits for this write.
    if (last.index > commitIndex) this.#metering.writing(last.index, this.#writeStartMs)
  }

  #committed(): void {
    const { commitIndex } = this.#state
    this.#tracing.committed(this.#committedIndex, commitIndex)
    this.#metering.committed(commitIndex, this.#clock.nowMs())
    this.#committedIndex = commitIndex
  }
}

function silentFollowers(state: RaftState): number {
  const { role } = state
  return role.kind === 'leader'
    ? [...role.followers.values()].filter((progress) => isSilent(state, progress)).length
    : 0
}

import {
  type GroupId,
  type GroupName,
  groupOf,
  type InstanceFacts,
  parseGroupId,
  type TraceContext,
  type TransactionId,
} from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import {
  advanceRecovery,
  type InDoubtBranch,
  missing,
  newRecovery,
  oldestDoubtMs,
  overdue,
  type Recovery,
  type RecoveryEvent,
  recoveryWakeAtMs,
} from '../core/recovery.ts'
import type { InstanceContext } from './instance-context.ts'

/**
 * The branches in doubt of one instance. Drives `core/recovery.ts`: sends inquiries, and looks in the resource for
 * prepared branches that are not in memory.
 */
export class InDoubtBranches {
  readonly #context: InstanceContext
  readonly #missed: (doubt: InDoubtBranch) => Promise<boolean>
  readonly #recovery: Recovery = newRecovery()
  /** For each branch, the time at which its group last answered an inquiry. */
  readonly #answeredAtMs = new Map<TransactionId, number>()
  /** For each name, the group that has last announced itself. */
  readonly #running = new Map<GroupName, GroupId>()
  #timer: { readonly atMs: number; readonly timer: Timer } | undefined
  #sweep: Timer | undefined
  #stopped = false

  /**
   * @param missed handles a branch that was prepared and that the resource does not list. It returns false if that is
   *   not possible now, and never rejects.
   */
  constructor(context: InstanceContext, missed: (doubt: InDoubtBranch) => Promise<boolean>) {
    this.#context = context
    this.#missed = missed
  }

  get count(): number {
    return this.#recovery.watched.size
  }

  /** The age of the oldest branch in doubt, as far as this instance knows, or 0 if there is none. */
  get oldestMs(): number {
    return oldestDoubtMs(this.#recovery, this.#context.world.clock.nowMs())
  }

  /**
   * Finds branches in doubt whose group is gone, and returns the first such group with its number of branches. A group
   * counts as gone if `group` has replaced it under the same name, or if it has a different name and does not answer.
   */
  orphansBeside(group: GroupId): InstanceFacts['orphans'] {
    const { world, settings } = this.#context
    const { name } = parseGroupId(group)
    const nowMs = world.clock.nowMs()
    const groups = [...this.#recovery.watched].flatMap(([id, { sinceMs }]) => {
      const own = groupOf(id)
      const silentMs = nowMs - (this.#answeredAtMs.get(id) ?? sinceMs)
      return own !== group && (parseGroupId(own).name === name || silentMs >= settings.alarmAfterMs) ? [own] : []
    })
    const [first] = groups
    return first && { group: first, count: groups.filter((each) => each === first).length }
  }

  /** Whether another group has replaced that of the transaction under the same name. */
  isOfLostGroup(id: TransactionId): boolean {
    const own = groupOf(id)
    const running = this.#running.get(parseGroupId(own).name)
    return running !== undefined && running !== own
  }

  /** The trace context of a branch in doubt, if this instance or the resource knows it. */
  traceOf(id: TransactionId): TraceContext | undefined {
    return this.#recovery.watched.get(id)?.doubt.trace
  }

  /** Called when this instance has prepared the branch. */
  prepared(doubt: InDoubtBranch): void {
    this.#apply({ kind: 'prepared', doubt })
  }

  /**
   * Called when the resource shows the branch as prepared. `old` means that it has reached the minimum age for an
   * inquiry.
   */
  found(doubt: InDoubtBranch, old: boolean): void {
    this.#apply({ kind: 'found', doubt, old, fraction: this.#context.world.random.fraction() })
    if (!this.#recovery.watched.has(doubt.id)) this.#context.instrumentation.refused('maxDoubts')
  }

  /** Called when the group has answered an inquiry about the branch, with or without an outcome. */
  answered(id: TransactionId): void {
    if (this.#recovery.watched.has(id)) this.#answeredAtMs.set(id, this.#context.world.clock.nowMs())
  }

  ended(id: TransactionId): void {
    this.#answeredAtMs.delete(id)
    this.#context.stuckBranches.ended(id)
    this.#apply({ kind: 'ended', id })
  }

  announced(group: GroupId, term: number): void {
    this.#running.set(parseGroupId(group).name, group)
    this.#apply({ kind: 'announced', group, term, fraction: this.#context.world.random.fraction() })
  }

  /** Called when NATS has reconnected. Outcomes that were sent during the outage are lost. */
  reconnected(): void {
    this.#apply({ kind: 'reconnected', fraction: this.#context.world.random.fraction() })
  }

  /**
   * Compares memory with the branches that the resource lists as prepared, and repeats that after `sweepMs`. Never
   * rejects.
   * @param minAgeMs younger branches are left to their leaders in this sweep
   */
  async sweep(minAgeMs: number = this.#context.settings.inquireAfterMs): Promise<void> {
    const { resource, settings, world, emit } = this.#context
    const listedAtMs = world.clock.nowMs()
    try {
      const rows = await resource.inDoubt(minAgeMs, settings.maxDoubts)
      for (const row of rows) this.found(row, true)
      // A list that reached the limit contains only the oldest branches, so absence from it proves nothing.
      const unlisted = rows.length < settings.maxDoubts ? missing(this.#recovery, rows, listedAtMs) : []
      // Read one row at a time, to leave lookups available for votes. If the resource cannot be read, the remaining
      // branches wait for the next sweep.
      for (const doubt of unlisted) if (this.#stopped || !(await this.#missed(doubt))) break
    } catch (error) {
      emit({ kind: 'failed', what: 'sweeping for prepared branches', error })
    }
    this.#reportOverdue()
    if (this.#stopped) return
    this.#sweep = world.clock.after(settings.sweepMs, () => void this.sweep())
  }

  /** Reports branches as stuck if they have been in doubt for too long. The report does not affect their outcome. */
  #reportOverdue(): void {
    const { world, settings, stuckBranches } = this.#context
    for (const { id, ageMs } of overdue(this.#recovery, world.clock.nowMs(), settings.alarmAfterMs)) {
      stuckBranches.begin(id, 'overdue', 'The branch is prepared, but its group has not sent the outcome.', ageMs)
    }
  }

  stop(): void {
    this.#stopped = true
    this.#timer?.timer.cancel()
    this.#sweep?.cancel()
  }

  #apply(event: RecoveryEvent): void {
    const { world, settings, publisher, instrumentation, emit } = this.#context
    const inquiries = advanceRecovery(this.#recovery, event, world.clock.nowMs(), settings)
    for (const inquiry of inquiries) {
      instrumentation.inquiring(inquiry, () => {
        emit({ kind: 'in-doubt', group: inquiry.group, ids: inquiry.branches.map(({ id }) => id) })
        publisher.inquire(inquiry)
      })
    }
    this.#arm()
  }

  #arm(): void {
    const wakeAtMs = recoveryWakeAtMs(this.#recovery)
    if (this.#stopped || wakeAtMs === undefined || (this.#timer !== undefined && this.#timer.atMs <= wakeAtMs)) return
    this.#timer?.timer.cancel()
    const { clock, random } = this.#context.world
    const timer = clock.after(wakeAtMs - clock.nowMs(), () => {
      this.#timer = undefined
      this.#apply({ kind: 'timer', fraction: random.fraction() })
    })
    this.#timer = { atMs: wakeAtMs, timer }
  }
}

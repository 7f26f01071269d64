import { encodePayload, type GroupId, transactionOfCall } from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import type { ScheduleStore } from '../contract/schedule-store.ts'
import { maxFailedTimes, noGroup, pauseMs, planMove, type Schedule, scheduledKey, scheduleGroup } from './core/cron.ts'
import { firstLeaseMs } from './enqueue.ts'
import type { OutboxContext } from './host.ts'
import type { DeferredCalls } from './worker.ts'

const noInput = encodePayload(undefined, 'The input of a schedule')

/**
 * Calls operations when their time has come (rule R33). Drives `core/schedules.ts`. Every instance looks: of several, the one that moves the row of a
 * schedule writes a deferred call with it.
 */
export class Schedules {
  readonly #context: OutboxContext
  readonly #schedules: ReadonlyMap<string, Schedule>
  readonly #calls: DeferredCalls
  readonly #isCopyable: boolean
  /** The group whose rows this instance has compared with its texts. */
  #comparedWith: GroupId | undefined
  #timer: Timer | undefined
  #isStopped = false

  constructor(context: OutboxContext, schedules: ReadonlyMap<string, Schedule>, calls: DeferredCalls) {
    const { store } = context.facts
    this.#context = context
    this.#schedules = schedules
    this.#calls = calls
    this.#isCopyable = store?.lineage !== undefined && !store.endsWithProcess
  }

  start(): void {
    if (this.#schedules.size === 0) return
    // A store that outlives its process may have calls of an earlier one.
    if (!this.#isCopyable) this.#calls.heard(noGroup)
    this.#calls.expect()
    void this.#look()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #look(): Promise<void> {
    const { facts, settings, world, emit } = this.#context
    const group = this.#isCopyable ? scheduleGroup(this.#calls.groups) : noGroup
    let pause: number | undefined
    try {
      if (facts.schedules !== undefined && group !== undefined) pause = await this.#move(facts.schedules, group)
    } catch (error) {
      if (!this.#isStopped) emit({ kind: 'failed', what: 'checking the schedules', error })
    }
    if (!this.#isStopped) this.#timer = world.clock.after(pause ?? settings.callLookMs, () => void this.#look())
  }

  /** Does what is due. Returns the pause until the next look, or undefined if another instance was faster. */
  async #move(store: ScheduleStore, group: GroupId): Promise<number | undefined> {
    const { participant, settings, world } = this.#context
    const compared =
      this.#comparedWith === group ? 'of-this-group' : this.#comparedWith === undefined ? 'none' : 'of-another-group'
    const { nowMs: storeMs, rows, doneMs } = await store.read(group)
    const nowMs = Math.min(storeMs, world.clock.wallMs())
    let hasMoved = true
    for (const [name, schedule] of this.#schedules) {
      const from = rows.get(name)
      const move = planMove(schedule, from, { nowMs, storeMs, compared, doneMs: doneMs.get(name) })
      if (move === undefined) continue
      const { to, dueMs } = move
      const due = dueMs !== undefined && {
        atMs: dueMs,
        maxFailed: maxFailedTimes,
        call: {
          key: scheduledKey(group, participant, name, dueMs),
          operation: name,
          input: noInput,
          leaseMs: firstLeaseMs(settings),
        },
      }
      const isMine = await store.move({ group, name, from, to, ...(due && { due }) })
      if (isMine && due) this.#calls.committed(transactionOfCall(due.call.key), [due.call])
      // A text alone can wait for the next look: instances of two releases write theirs in turn.
      hasMoved &&= isMine || (dueMs === undefined && compared === 'of-this-group')
    }
    if (!hasMoved) return undefined
    this.#comparedWith = group
    return pauseMs(this.#schedules.values(), nowMs)
  }
}

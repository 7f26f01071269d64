import { cutText, encodePayload, type GroupId } from '@verdict/protocol'
import { maxReportedSchedules, type ReportedSchedule, transactionOfCall } from '@verdict/protocol/internal'
import type { Timer } from '@verdict/runtime'
import type { ScheduleChange, ScheduleStore, StoredSchedules } from '../contract/schedule-store.ts'
import {
  isTooLate,
  maxFailedTimes,
  maxWaitingRuns,
  missedAfterMs,
  noGroup,
  pauseMs,
  planMove,
  type Schedule,
  type ScheduleCheck,
  type ScheduleMove,
  scheduledKey,
  scheduleGroup,
} from './core/cron.ts'
import { addPeriod, planSkippedMove, skippedRowName, wasSkipped } from './core/cron-skipped.ts'
import { CronTimes } from './core/cron-times.ts'
import { type CronProblem, CronReports } from './cron-reports.ts'
import { firstLeaseMs } from './enqueue.ts'
import type { OutboxContext } from './host.ts'
import type { Worker } from './worker.ts'

const noInput = encodePayload(undefined, 'The input of a schedule')

/**
 * A row from this time on was paused by a person. PostgreSQL has `infinity` for that, but the dates of MySQL end with
 * this year.
 */
const pausedFromMs = Date.UTC(9999, 0, 1)

/**
 * How far a row may be ahead of the clock without a report. No schedule has two times within it, and time services make
 * smaller corrections.
 */
const clockToleranceMs = 60_000

/**
 * How often in a row a due time may fail to be stored before that is reported. Losing to another instance explains one
 * failure.
 */
const maxFailedMoves = 10

/** A schedule is checked every minute, so an older result shows that the checks fail or are paused. */
const staleCheckMs = 150_000

/** The row that counts the runs which tests have added. No operation can have this name. */
const testRowName = '(test)'

/** How often a test tries to move that row. It loses once to each run that another test adds at the same moment. */
const maxMovesOfTestRow = 1_000

/** What an instance remembers about one of its schedules. */
interface Entry {
  readonly name: string
  readonly schedule: Schedule
  readonly reports: CronReports
  /** The group for which this instance has last compared the stored schedule with the schedule in its code. */
  comparedWith?: GroupId
  failedMoves: number
  /** When the last check was completed, and the first problem that it found. */
  checked?: { readonly atMs: number; readonly problem: CronProblem['kind'] | undefined }
}

/** What one check of the schedules has read. */
interface ScheduleReading {
  readonly store: ScheduleStore
  readonly group: GroupId
  readonly stored: StoredSchedules
  /** The earlier and the later of the store's clock and the instance's clock. */
  readonly nowMs: number
  readonly laterMs: number
}

/**
 * Creates the jobs of schedules when their times have come (rule R33), and reports why if it does not. Every instance
 * checks every schedule. The instance that succeeds in moving the schedule's row writes the job in the same local
 * transaction.
 */
export class Cron {
  readonly #context: OutboxContext
  readonly #entries: readonly Entry[]
  readonly #worker: Worker
  readonly #isCopyable: boolean
  #timer: Timer | undefined
  #isStopped = false

  constructor(context: OutboxContext, schedules: ReadonlyMap<string, Schedule>, worker: Worker) {
    const { store } = context.facts
    this.#context = context
    this.#entries = [...schedules].map(([name, schedule]) => ({
      name,
      schedule,
      reports: new CronReports(context, name),
      failedMoves: 0,
    }))
    this.#worker = worker
    this.#isCopyable = store?.lineage !== undefined && !store.endsWithProcess
  }

  start(): void {
    if (this.#entries.length === 0) return
    // A store that outlives its process may have calls of an earlier one.
    if (!this.#isCopyable) this.#worker.onGroupSeen(noGroup)
    this.#worker.expectJobs()
    void this.#poll()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Describes the schedules for operators. */
  describe(): readonly ReportedSchedule[] {
    const { clock } = this.#context.world
    return this.#entries.slice(0, maxReportedSchedules).map(({ name, schedule: { text }, checked }) => {
      const nextAtMs = new CronTimes(text).next(clock.wallMs())
      const problem = checked && clock.nowMs() - checked.atMs < staleCheckMs ? checked.problem : 'not checked'
      return {
        operation: name,
        text: cutText(text),
        ...(nextAtMs !== undefined && { nextAtMs }),
        ...(problem && { problem }),
      }
    })
  }

  /**
   * For tests: stores the job of a schedule for any time. A store writes such a job only together with a move of a row,
   * so a separate row counts these jobs, and the schedule itself stays where it is.
   * @throws TypeError if the operation has no schedule
   */
  async addRun(group: GroupId, operation: string, dueAt: Date): Promise<void> {
    const { participant, facts } = this.#context
    if (!this.#entries.some(({ name }) => name === operation))
      throw new TypeError(`${participant} has no schedule for ${operation}: expected a key of its option schedules.`)
    const store = facts.schedules
    if (!store?.acceptsAnyName) throw new TypeError(`The resource of ${participant} cannot store a run for a test.`)
    const call = { key: scheduledKey(group, participant, operation, dueAt.getTime()), operation, input: noInput }
    this.#worker.onGroupSeen(group)
    for (let moves = 0; moves < maxMovesOfTestRow; moves += 1) {
      const { rows, doneMs } = await store.read(group)
      const from = rows.get(testRowName)
      const atMs = (doneMs.get(testRowName) ?? 0) + 1
      const due = from && { due: { atMs, maxFailed: maxFailedTimes, call } } // the first move only creates the row
      if ((await store.move({ group, name: testRowName, from, to: { text: '-', lastMs: atMs }, ...due })) && due) return
    }
    throw new Error(`The run of ${participant}.${operation} was not stored, because other tests keep storing theirs.`)
  }

  async #poll(): Promise<void> {
    const { facts, settings, world } = this.#context
    const group = this.#isCopyable ? scheduleGroup(this.#worker.groups) : noGroup
    let pause: number | undefined
    try {
      if (facts.schedules !== undefined && group !== undefined && !this.#context.isPaused())
        pause = await this.#checkAll(facts.schedules, group)
    } catch (error) {
      this.#reportError(error)
    }
    if (!this.#isStopped) this.#timer = world.clock.after(pause ?? settings.callLookMs, () => void this.#poll())
  }

  #reportError(error: unknown): void {
    if (!this.#isStopped) this.#context.emit({ kind: 'failed', what: 'checking the schedules', error })
  }

  /** Returns the pause until the next check, or undefined if a schedule has to be checked again soon. */
  async #checkAll(store: ScheduleStore, group: GroupId): Promise<number | undefined> {
    const { clock } = this.#context.world
    const stored = await store.read(group)
    const readAtMs = clock.nowMs()
    const clocks = [stored.nowMs, clock.wallMs()]
    const reading = { store, group, stored, nowMs: Math.min(...clocks), laterMs: Math.max(...clocks) }
    let isComplete = true
    for (const entry of this.#entries) {
      if (this.#isStopped) return undefined
      // An error in one schedule must not stop the others.
      const isDone = await this.#check(entry, reading).catch((error: unknown) => this.#reportError(error))
      if (!isDone) isComplete = false
    }
    if (!isComplete) return undefined
    const schedules = this.#entries.map(({ schedule }) => schedule)
    return Math.max(0, pauseMs(schedules, reading.nowMs) - (clock.nowMs() - readAtMs))
  }

  /** Stores the run that is due, if any. Returns false if another instance has changed the row first. */
  async #check(entry: Entry, reading: ScheduleReading): Promise<boolean> {
    const { name, schedule, comparedWith } = entry
    const { group, stored, nowMs, laterMs } = reading
    const row = stored.rows.get(name)
    const check: ScheduleCheck = {
      nowMs,
      storeMs: stored.nowMs,
      compared: comparedWith === group ? 'of-this-group' : comparedWith === undefined ? 'none' : 'of-another-group',
      doneMs: stored.doneMs.get(name),
      others: stored.others?.get(name),
    }
    const move = planMove(schedule, row, check)
    const lastMs = Math.max((move?.to ?? row)?.lastMs ?? -Infinity, check.doneMs ?? -Infinity)
    const skippedName = skippedRowName(name)
    const skippedRow = stored.rows.get(skippedName)
    const isAhead = lastMs > laterMs && lastMs < pausedFromMs
    const skippedMove = isAhead
      ? planSkippedMove(schedule, skippedRow, nowMs, stored.doneMs.get(skippedName))
      : undefined
    const problems = findTimeProblems(entry, reading, lastMs)
    const backlog = await this.#findBacklog(name, group)
    if (backlog !== undefined) problems.push(backlog)

    // At the limit the row stays where it is, unless this instance has yet to replace its text.
    const isHeld = backlog?.kind === 'too many waiting runs'
    const isTextKnown = check.compared === 'of-this-group' || row?.text === schedule.text
    let isDone = true
    if (move !== undefined && !(isHeld && isTextKnown && move.dueMs !== undefined)) {
      const isMoved = await this.#move(reading, name, name, move)
      // A text alone can wait for the next check: instances of two releases write theirs in turn.
      isDone = isMoved || (move.dueMs === undefined && check.compared === 'of-this-group')
      if (isMoved && move.skipped !== undefined) {
        problems.push({ kind: 'times skipped', period: move.skipped })
        const to = addPeriod(skippedRow, move.skipped)
        if (reading.store.acceptsAnyName)
          await this.#move(reading, skippedName, name, { to }).catch((error: unknown) => this.#reportError(error))
      }
    }
    if (skippedMove !== undefined && !isHeld && !(await this.#move(reading, skippedName, name, skippedMove)))
      isDone = false

    entry.failedMoves = isDone ? 0 : entry.failedMoves + 1
    if (entry.failedMoves >= maxFailedMoves) problems.push({ kind: 'row locked' })
    if (isDone) entry.comparedWith = group
    entry.reports.update(problems)
    entry.checked = { atMs: this.#context.world.clock.nowMs(), problem: problems[0]?.kind }
    return isDone
  }

  /**
   * Checks whether the runs of a schedule are started. The cost of `look` does not depend on the jobs of other
   * operations.
   */
  async #findBacklog(operation: string, group: GroupId): Promise<CronProblem | undefined> {
    const found = await this.#context.facts.calls?.look({ groups: [group], operations: [operation] }, maxWaitingRuns)
    if (found === undefined || found.count === 0) return undefined
    if (found.count >= maxWaitingRuns) return { kind: 'too many waiting runs' }
    const queue = found.queues?.find((one) => one.operation === operation && one.group === group)
    return (queue?.first ?? found).dueForMs > missedAfterMs ? { kind: 'runs not started' } : undefined
  }

  /**
   * Changes a row, and writes the job for the due time with it. Returns false if another instance has changed the row
   * first.
   */
  async #move(
    { store, group, stored }: ScheduleReading,
    name: string,
    operation: string,
    { to, dueMs }: ScheduleMove,
  ): Promise<boolean> {
    const { participant, settings } = this.#context
    const change: ScheduleChange = { group, name, from: stored.rows.get(name), to }
    if (dueMs === undefined) return await store.move(change)
    const key = scheduledKey(group, participant, operation, dueMs)
    const call = { key, operation, input: noInput, leaseMs: firstLeaseMs(settings) }
    const isMoved = await store.move({ ...change, due: { atMs: dueMs, maxFailed: maxFailedTimes, call } })
    if (isMoved) this.#worker.committed(transactionOfCall(key), [call])
    return isMoved
  }
}

/**
 * Finds the problems that follow from the clocks and the row.
 * @param lastMs the last time that is handled after this check
 */
function findTimeProblems(
  { name, schedule }: Entry,
  { stored, nowMs, laterMs }: ScheduleReading,
  lastMs: number,
): CronProblem[] {
  if (lastMs >= pausedFromMs) return [{ kind: 'paused' }]
  if (lastMs > laterMs + clockToleranceMs)
    return [{ kind: 'clock went back', lastMs, continues: wasSkipped(stored.rows.get(skippedRowName(name)), nowMs) }]
  const problems: CronProblem[] = []
  if (laterMs - nowMs > missedAfterMs)
    problems.push({ kind: 'clocks disagree', behind: nowMs === stored.nowMs ? 'database' : 'instance' })
  const atMs = new CronTimes(schedule.text).newest(nowMs) ?? -Infinity
  if (atMs > lastMs && isTooLate(schedule.missed, atMs, nowMs)) problems.push({ kind: 'time missed', atMs })
  return problems
}

import { maxWaitingRuns, type Period } from './core/cron.ts'
import type { OutboxContext } from './host.ts'

/** A reason why a schedule does not run as its expression says. */
export type CronProblem =
  | { readonly kind: 'paused' }
  | { readonly kind: 'clock went back'; readonly lastMs: number; readonly continues: boolean }
  | { readonly kind: 'clocks disagree'; readonly behind: 'database' | 'instance' }
  | { readonly kind: 'times skipped'; readonly period: Period }
  | { readonly kind: 'time missed'; readonly atMs: number }
  | { readonly kind: 'runs not started' }
  | { readonly kind: 'too many waiting runs' }
  | { readonly kind: 'row locked' }

/** Reports the problems of one schedule as `failed` events. A problem that lasts is reported once. */
export class CronReports {
  readonly #context: Pick<OutboxContext, 'participant' | 'emit'>
  readonly #operation: string
  /** The messages of the problems that the last check found. */
  #reported: readonly string[] = []

  constructor(context: Pick<OutboxContext, 'participant' | 'emit'>, operation: string) {
    this.#context = context
    this.#operation = operation
  }

  /** Takes all problems that a check has found, and reports the new ones. */
  update(problems: readonly CronProblem[]): void {
    const { participant, emit } = this.#context
    const name = `${participant}.${this.#operation}`
    const earlier = this.#reported
    this.#reported = problems.map((problem) => {
      const message = `The schedule ${name} ${describe(problem, participant)}`
      if (!earlier.includes(message))
        emit({ kind: 'failed', what: `the schedule ${name} (${problem.kind})`, error: new Error(message) })
      return message
    })
  }
}

function describe(problem: CronProblem, participant: string): string {
  switch (problem.kind) {
    case 'paused':
      return 'is paused in the database. To resume it, see docs/guides/schedules.md#pausing-a-schedule.'
    case 'clock went back': {
      const cause = `has already handled ${iso(problem.lastMs)}, which is in the future. The clock was ahead earlier, or is behind now.`
      const effect = problem.continues
        ? 'The schedule continues with the times that it skipped, and does not repeat those that have run.'
        : 'The schedule does not run until then, so that no time runs twice.'
      return `${cause} ${effect} Check the clock, and see docs/operate/runbooks/schedule-not-running.md#wrong-clocks.`
    }
    case 'clocks disagree':
      return `follows the clock of the ${problem.behind}, which is more than 5 minutes behind that of the ${problem.behind === 'database' ? 'instance' : 'database'}, so it may run late. Correct the clock that is wrong.`
    case 'times skipped':
      return `has skipped its times after ${iso(problem.period[0])} and before ${iso(problem.period[1])}, because no instance stored their runs in time or the clock has jumped. If each time stands for work of its own, do that work by hand.`
    case 'time missed':
      return `has skipped ${iso(problem.atMs)}, because that was more than 5 minutes ago and the schedule has missed: 'none'. If the run is still needed, call the operation by hand.`
    case 'runs not started':
      return `has a run that has been due for more than 5 minutes. Either earlier runs are still busy, or every instance has callsAtOnce: 0. Run \`verdict call list ${participant}\` to see the waiting runs.`
    case 'too many waiting runs':
      return `adds no more runs, because ${maxWaitingRuns} are already waiting to start. It resumes by itself when fewer are waiting, and then logs the times that it has skipped. Run \`verdict call list ${participant}\` to see why the runs do not finish.`
    case 'row locked':
      return 'is due, but its row in the table of schedules stays locked. End the database transaction that holds the lock.'
  }
}

function iso(ms: number): string {
  return new Date(ms).toISOString()
}

import {
  type Attempt,
  announceMistake,
  escapes,
  type LocalBranch,
  type RecordingSession,
  retryChecks,
  type Step,
  withLine,
} from '@verdict/context'
import { describeError, type Reason } from '@verdict/protocol'
import type { EnlistedBranches } from '../core/enlisted-branches.ts'
import type { AttemptSeries } from './attempt-series.ts'
import { findSkipped } from './core/step-comparison.ts'
import type { StepLog } from './core/step-log.ts'
import { printValue } from './print-value.ts'

const remedy =
  'Create every cache, DataLoader and iterator inside the callback. If parallel tasks have changed their order, run them one after another. If the clock, a generated id or another system decides on the step, get that value in outside(() => …).'

/** The `next` of a middleware runs its handler only once. */
const middlewareRemedy = "If the callback calls a middleware's next(), begin the transaction in the handler instead."

/** What `fetch` and web streams throw at a second reader. */
const usedWebStream = /^Body is unusable|ReadableStream is locked/

/** What the checks need of `TransactionState`. */
interface AttemptState {
  readonly phase: string
  readonly branches: EnlistedBranches
  interrupt(reason: Reason): void
}

/** One attempt of a series, with the checks that it is a true repetition of the lost ones. */
export class GuardedAttempt implements Attempt {
  readonly series: AttemptSeries
  readonly #state: AttemptState
  readonly #log: StepLog

  constructor(series: AttemptSeries, state: AttemptState) {
    const { latest: lost } = series
    series.latest = this
    this.series = series
    this.#state = state
    this.#log = series.addLog()
    if (lost !== undefined) for (const listener of retryChecks.beforeRetry) listener(lost)
  }

  /** Records the statements of a branch in this process, if its resource supports that. */
  watch(participant: string, branch: LocalBranch): void {
    const sql: Partial<RecordingSession> | undefined = Object(branch.session).sql
    if (typeof sql?.recordSteps === 'function') sql.recordSteps((step, send) => this.record(participant, step, send))
    else this.noteUnseenInput()
  }

  /** Implements `RecordStep`. What follows a failure or the end of the callback is no part of the callback's path. */
  record<T>(participant: string, step: Step<T>, send: () => Promise<T>): Promise<T> {
    const log = this.#log
    const { phase, branches } = this.#state
    if (log.isFull || phase !== 'running' || branches.rollbackReason !== undefined) return send()
    const { kind, label, text, values } = step
    const sent = log.add(participant, { kind, label, text: kind === 'read' ? `${text} ${printValue(values)}` : text })
    if (retryChecks.rehearsals > 0) sent.lines = escapes.checks?.rememberLines()
    const answer = send()
    // This runs before the library can change the rows.
    answer.then((result) => log.answer(sent, printValue(step.contentOf(result)))).catch(() => log.fail(sent))
    return answer
  }

  noteUnseenInput(): void {
    this.#log.noteUnseenInput()
  }

  /** A retry could miss the body without touching the stream, as through an iterator that has ended. */
  noteUpload(part: 'body' | 'file'): void {
    if (part === 'body' || this.series.hasForm)
      this.forbidRetry("the callback has read the request's body. Read the body before the transaction.")
  }

  forbidRetry(cause: string): void {
    this.series.unrepeatable ??= withLine(cause)
  }

  refuse(cause: string): void {
    const { series } = this
    const { sealed, rollbackReason } = this.#state.branches
    // After a new conflict, the next attempt is checked again.
    if (series.conflict === undefined || series.refusal !== undefined || sealed || rollbackReason?.retryable) return
    series.refusal = `The retry was refused. ${cause}`
    announceMistake({ kind: 'retry', what: series.refusal })
    this.#state.interrupt({ ...series.conflict, retryable: true })
  }

  /**
   * Runs the callback, and then checks the steps that it has skipped.
   * @param isLookup whether the attempt has found its idempotency key taken, and so has run no code of the application
   */
  async run<T>(callback: () => Promise<T> | T, isLookup: (() => boolean) | undefined): Promise<T> {
    let value: T
    try {
      value = await this.series.track(callback)
    } catch (error) {
      if (this.series.conflict !== undefined && !isLookup?.()) this.#checkError(error)
      throw error
    }
    if (!isLookup?.()) this.#checkSteps(this.#log.isFull, remedy)
    return value
  }

  /** An error that rests on what the lost attempt has left must not look like a final answer. */
  #checkError(error: unknown): void {
    if (Object(error).code === 'ERR_HTTP_HEADERS_SENT')
      this.refuse('The lost attempt had sent the response. Respond after the transaction.')
    if (error instanceof TypeError && usedWebStream.test(error.message))
      this.refuse('It has read a body that the lost attempt had consumed. Read the body before the transaction.')
    if (this.#log.steps.length > 0) this.#checkSteps(true, remedy)
    else this.#checkSteps(false, `${remedy} ${middlewareRemedy} The callback threw: ${describeError(error)}`)
  }

  #checkSteps(isCutShort: boolean, advice: string): void {
    if (this.#state.branches.rollbackReason !== undefined) return
    for (const lost of this.series.logs.slice(0, -1)) {
      const skipped = findSkipped(lost, this.#log, isCutShort)
      if (skipped === undefined) continue
      const cause = `It has not sent «${skipped.label}» to ${skipped.participant} where the lost attempt did. ${advice}`
      const lines = skipped.lines?.()
      this.refuse(lines ? `${cause} The call is at ${lines}.` : cause)
    }
  }
}

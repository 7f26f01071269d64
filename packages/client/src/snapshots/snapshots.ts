import { type Payload, reasonCodes } from '@verdict/protocol'
import { longestPauseMs, snapshotOperation } from '@verdict/protocol/internal'
import { backoffMs } from '@verdict/runtime/internal'
import { pause } from '../abort-signal.ts'
import { CostCounter } from '../core/cost.ts'
import { ClientError, isTransactionAborted, type TransactionAborted } from '../core/errors.ts'
import { InteractiveTransaction } from '../interactive-transaction.ts'
import type { ClientContext, Group } from '../requests/group.ts'
import { TransactionState } from '../transaction-state.ts'
import { type Attempt, openSnapshot, runStep, Spoiled, TooSlow } from './open-snapshot.ts'
import { neverCommitted, type Snapshot, type SnapshotPlan, type SnapshotResult } from './snapshot-api.ts'

/** The first pause between two attempts. */
const backoffFromMs = 20
/** The longest pause between two attempts. */
const maxBackoffMs = 1_000

/** The steps that pin the read views have two deadlines, each of three times `maxPauseMs`. */
const maxPausesOfSteps = 6

interface Run<T> extends SnapshotPlan {
  readonly work: (snapshot: Snapshot) => Promise<T> | T
  readonly metadata: Payload | undefined
}

interface Progress {
  /**
   * `joining`: the branches are being opened. `pinning`: the barrier and the gates are in use. `reading`: the callback
   * has begun.
   */
  stage: 'joining' | 'pinning' | 'reading'
  /** What the current attempt is waiting for. */
  waiting?: string
  /** Why the previous attempt failed. */
  failure?: string
  /** Whether a longer pause could have prevented that failure. */
  wasTooSlow?: boolean
}

/** The client's part of snapshots. A snapshot is an interactive transaction that is never committed. */
export class Snapshots {
  readonly #context: ClientContext
  readonly #group: Group
  /** Resolves when the snapshots that were requested so far are open, or have failed. */
  #lastOpening: Promise<unknown> = Promise.resolve()

  constructor(context: ClientContext, group: Group) {
    this.#context = context
    this.#group = group
  }

  /**
   * Retries opening the snapshot until it is known to be consistent, and then runs the callback once.
   * @throws ClientError if no snapshot could be opened, TransactionAborted if the callback or one of its calls failed
   */
  run<T>(run: Run<T>): Promise<SnapshotResult<T>> {
    return this.#context.instrumentation.snapshot(run.participants, () => this.#retry(run))
  }

  async #retry<T>(run: Run<T>): Promise<SnapshotResult<T>> {
    const { clock, random } = this.#context.world
    const progress: Progress = { stage: 'joining' }
    for (let attempts = 1; ; attempts += 1) {
      await this.#group.refreshEpoch(true)
      const attemptAtMs = clock.nowMs()
      try {
        return { ...(await this.#attempt(run, progress)), attempts }
      } catch (error) {
        if (progress.stage === 'reading' || run.signal?.aborted || !isTransactionAborted(error)) throw error
        noteFailure(error, progress, run, clock.nowMs() - attemptAtMs)
        const waitMs = backoffMs(backoffFromMs, attempts - 1, maxBackoffMs) * (0.5 + random.fraction())
        if (clock.nowMs() + waitMs + run.maxPauseMs >= run.endsAtMs) {
          const limit = `${Math.round(run.endsAtMs - run.begunAtMs)} ms (budgetMs)`
          throw new ClientError(
            'snapshot-unavailable',
            `No snapshot of ${run.participants.join(', ')} could be opened within ${limit}: ${progress.failure}${pauseAdvice(progress, run)}`,
          )
        }
        await pause(clock, waitMs, run.signal)
      }
    }
  }

  async #attempt<T>(run: Run<T>, progress: Progress): Promise<Omit<SnapshotResult<T>, 'attempts'>> {
    const context = this.#context
    const group = this.#group
    const { participants, begunAtMs, endsAtMs, metadata, signal, work } = run
    const id = group.newId('once')
    const costs = new CostCounter(() => context.world.clock.nowMs())
    const state = new TransactionState(context, { id, begunAtMs, endsAtMs, costs, metadata, only: participants })
    const tx = new InteractiveTransaction(state, group, [])
    const attempt: Attempt = {
      context,
      group,
      plan: run,
      id,
      signal: state.requests.signal,
      // Only a branch in this process can run the caller's own code later.
      call: (participant, input) =>
        InteractiveTransaction.callReserved(tx, {
          participant,
          name: snapshotOperation,
          input,
          here: context.localInstance(participant)?.instance,
        }),
      onWaiting: (why) => {
        progress.waiting = why
      },
    }
    // A client opens one snapshot at a time, because one that waits for its turn would occupy a branch in each
    // participant.
    const previousOpening = this.#lastOpening
    const opened = Promise.withResolvers<void>()
    this.#lastOpening = previousOpening.then(() => opened.promise)
    Object.assign(progress, { stage: 'joining', waiting: 'this client was opening other snapshots.' })
    try {
      const result = await tx.run(async () => {
        await previousOpening
        // No commits are paused until every participant has joined, so a participant that is down does not delay
        // writers.
        await runStep(attempt, 'join')
        progress.stage = 'pinning'
        const { marks, heldMs } = await openSnapshot(attempt)
        state.checkNotAborted()
        opened.resolve()
        progress.stage = 'reading'
        return { heldMs, value: await work({ marks, on: tx.on.bind(tx), local: tx.local.bind(tx) }) }
      }, signal)
      if (!state.callbacks.isEmpty) throw tx.giveUp(neverCommitted())
      tx.giveUp(undefined)
      return result
    } finally {
      opened.resolve()
    }
  }
}

/**
 * Records why an attempt could not be opened.
 * @throws ClientError if another attempt is useless
 */
function noteFailure(error: TransactionAborted, progress: Progress, plan: SnapshotPlan, attemptMs: number): void {
  const { code } = error.reason
  const isCutShort = code === reasonCodes.budgetSpent
  // Slow steps would have timed out by now, so a service or the leader has gone down since.
  if (isCutShort && progress.wasTooSlow && attemptMs > maxPausesOfSteps * plan.maxPauseMs) {
    delete progress.failure
    progress.wasTooSlow = false
  }
  progress.failure = failureOf(error, progress, plan)
  if (!isCutShort)
    progress.wasTooSlow =
      error.cause instanceof Spoiled ? error.cause instanceof TooSlow : code === reasonCodes.snapshotSpoiled
}

function pauseAdvice({ wasTooSlow }: Progress, plan: SnapshotPlan): string {
  if (!wasTooSlow || plan.maxPauseMs >= longestPauseMs) return ''
  return ` If a database is far from its service, raise maxPauseMs, up to ${longestPauseMs}.`
}

/**
 * Describes why an attempt could not be opened.
 * @throws ClientError if another attempt is useless
 */
function failureOf({ cause, reason }: TransactionAborted, progress: Progress, plan: SnapshotPlan): string {
  const { code, message, retryable, participant } = reason
  if (cause instanceof ClientError) throw cause
  if (cause instanceof Spoiled) return cause.message
  if (code === reasonCodes.snapshotSpoiled) return message
  if (code === reasonCodes.budgetSpent) return progress.failure ?? progress.waiting ?? message
  const why = participant === undefined ? message : `${participant} failed (${code}). ${message}`
  // Once all participants have joined, only a refusal by a resource counts as permanent.
  const isTransient = retryable || (progress.stage === 'pinning' && code !== reasonCodes.resourceRefused)
  if (isTransient) return why
  throw new ClientError('snapshot-refused', `No snapshot of ${plan.participants.join(', ')} can be taken: ${why}`)
}

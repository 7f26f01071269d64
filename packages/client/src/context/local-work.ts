import { currentContext, type LocalBranch } from '@verdict/context'
import {
  kindOf,
  type LocalParticipant,
  type LocalWork,
  type ParticipantName,
  participantName,
  withHandledRejection,
} from '@verdict/protocol'
import type { CallQueue } from '../call-queue.ts'
import { ClientError } from '../core/errors.ts'
import type { TransactionState } from '../transaction-state.ts'

/** The work of a transaction in the databases of its own process: queries through a joined pool, and `tx.local`. */
export class LocalBranches {
  readonly #state: TransactionState
  readonly #calls: CallQueue
  /** The branches in which `tx.local` has run code. */
  readonly #usedByLocal = new Map<ParticipantName, LocalBranch>()
  /** The `tx.local` callbacks that have no result yet. */
  readonly #running = new Set<LocalWork>()
  #isReleased = false

  constructor(state: TransactionState, calls: CallQueue) {
    this.#state = state
    this.#calls = calls
  }

  /** The branches in which the caller's code has worked. */
  get all(): readonly LocalBranch[] {
    return [...this.#calls.own.branches, ...this.#usedByLocal.values()]
  }

  /** Returns the branch of this participant, if the caller's code has worked in it. */
  find(participant: ParticipantName): LocalBranch | undefined {
    return this.#calls.own.branchOf(participant) ?? this.#usedByLocal.get(participant)
  }

  /**
   * Returns the branch for a query of the transaction callback, and opens it on first use. After the callback has
   * returned, queries can still join until the transaction ends its own branches. From then on this method rejects.
   * Late queries through a pool do not get here, because they wait for the outcome.
   */
  join(participant: LocalParticipant<object>): LocalBranch | Promise<LocalBranch> {
    try {
      this.#state.checkNotAborted()
      if (this.#state.branches.sealed || this.#calls.own.hasEnded) {
        throw new ClientError(
          'transaction-over',
          `The database of ${participant.name} was used after the transaction callback had returned, so nothing was executed. Await everything that the callback starts, and start a long-lived timer in outside(() => …).`,
        )
      }
      return this.#calls.own.open(participantName(participant.name), participant)
    } catch (error) {
      return withHandledRejection(this.#state.reject(this.#state.fail(error)))
    }
  }

  /** Rolls back the branches in which `tx.local` is still running code, because the transaction has failed. */
  release(): void {
    this.#isReleased = true
    for (const work of this.#running) work.giveUp()
  }

  /**
   * Implements `tx.local`.
   * @param extend adds the transaction's members to the context that the callback receives
   */
  async run<Context extends object, T>(
    participant: LocalParticipant<Context>,
    work: (context: Context) => Promise<T> | T,
    extend: (context: Context) => void,
  ): Promise<T> {
    let returned: { readonly value: T } | undefined
    let thrown: { readonly error: unknown } | undefined
    let ended: PromiseWithResolvers<void> | undefined
    const accepted = this.#accept(participant, work, async (context) => {
      const branch = currentContext().operation?.branch
      if (branch !== undefined) {
        this.#usedByLocal.set(name, branch)
        this.#calls.trackBranch(participant, branch)
      }
      extend(context)
      ended = Promise.withResolvers()
      this.#state.localCallbacks += 1
      try {
        returned = { value: await (this.#state.attempt?.series.track(() => work(context)) ?? work(context)) }
      } catch (error) {
        thrown = { error }
        throw error
      } finally {
        this.#state.localCallbacks -= 1
        ended.resolve()
      }
    })
    this.#running.add(accepted)
    const name = participantName(participant.name)
    // If the participant's pool also joins the transaction callback, both must work in one branch.
    const ambient = this.#state.context.ambientInstance(name)
    if (ambient?.instance === accepted.instance) void this.join(ambient.participant)
    try {
      await this.#calls.call({
        participant: name,
        name: accepted.operation,
        input: accepted.key,
        here: accepted.instance,
      })
    } catch (error) {
      // If the branch was released while the callback was running, the caller still gets the callback's result.
      if (this.#isReleased) await Promise.race([ended?.promise, this.#state.interrupted.promise])
      if (this.#isReleased && returned !== undefined) return returned.value
      throw thrown === undefined ? error : thrown.error // `tx.local` rethrows the error of its callback
    } finally {
      this.#running.delete(accepted)
      accepted.giveUp()
    }
    if (returned === undefined) throw new Error(`Broken invariant: ${name} has replied without running the callback.`)
    return returned.value
  }

  #accept<Context extends object>(
    participant: LocalParticipant<Context>,
    work: unknown,
    code: (context: Context) => Promise<void>,
  ): LocalWork {
    try {
      checkLocal(participant, work)
      return participant.accept(code)
    } catch (error) {
      throw this.#state.fail(error)
    }
  }
}

/** @throws ClientError `bad-option` */
function checkLocal(participant: unknown, work: unknown): void {
  const { accept }: Partial<LocalParticipant<object>> = Object(participant)
  if (typeof accept === 'function' && typeof work === 'function') return
  const [found, expected] =
    typeof accept === 'function'
      ? [kindOf(work), 'a callback as the second argument']
      : [kindOf(participant), 'a participant from defineParticipant']
  throw new ClientError(
    'bad-option',
    `tx.local was given ${found}: expected ${expected}, as in tx.local(checkout, ({ db }) => …).`,
  )
}

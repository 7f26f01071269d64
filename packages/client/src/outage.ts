import { localWork } from '@verdict/context'
import { cutReason, type ParticipantName, type Reason, reasonCodes, type TransactionId } from '@verdict/protocol'

/** A branch that has waited this long for earlier commits makes the client ask whether there is a leader. */
const askAfterMs = 100

const skippedCommits: Reason = {
  code: reasonCodes.unreachable,
  message:
    'No leader answered, so this transaction has not waited for the commits in doubt in its own database (duringOutage), and cannot use another service. The callback has run up to that point. Try again later.',
  retryable: true,
}

/** How a client learns that it cannot reach the servers. */
export interface Availability {
  /** Why no transaction can reach the servers now. Undefined if one can. */
  problem(): string | undefined
  /** Waits briefly for the problem to clear, and returns it otherwise. */
  lastingProblem(): Promise<string | undefined>
  /** Whether the service's own instance and the ids of its group are at hand, which is all that local work needs. */
  canWorkAlone(): boolean
  /** Asks the leader until it replies, unless an earlier question is still open. */
  askLeader(): void
  /** Whether that question has been open for longer than a leader needs. */
  readonly isLeaderSilent: boolean
}

/** Implements `duringOutage: 'local'`: a transaction may begin in an outage, and is checked later (rule R42). */
export class LocalWorkInOutage {
  readonly #availability: Availability
  readonly #own: ParticipantName
  /** The running transactions that may have missed a commit. */
  readonly #alone = new Set<TransactionId>()

  constructor(availability: Availability, own: ParticipantName) {
    this.#availability = availability
    this.#own = own
  }

  /** Whether the servers cannot be reached now. */
  get isOutage(): boolean {
    return this.#availability.problem() !== undefined
  }

  get hasNoLeader(): boolean {
    return this.isOutage || this.#availability.isLeaderSilent
  }

  /**
   * Lets the service's own branch of a transaction stop waiting for earlier commits while no leader answers, as long
   * as it is the only branch (rule R38). Dispose of the result when the callback has ended.
   */
  watch(id: TransactionId, branches: ReadonlyMap<ParticipantName, unknown>): Disposable {
    const continueAlone = (participant: string, waitedMs: number): boolean => {
      if (participant !== this.#own || branches.size > 1) return false
      if (this.hasNoLeader) this.#alone.add(id)
      else if (waitedMs >= askAfterMs) this.#availability.askLeader()
      return this.#alone.has(id)
    }
    localWork.set(id, { continueAlone })
    return {
      [Symbol.dispose]: () => {
        localWork.delete(id)
        this.#alone.delete(id)
      },
    }
  }

  /** A kept id and a lease always need the log, so the callback of such a transaction does not begin. */
  admits(options: object): boolean {
    const { id, under } = Object(options)
    return id === undefined && under === undefined && this.#availability.canWorkAlone()
  }

  /**
   * Called before a transaction first uses a participant, or a setting if `participant` is undefined. Returns undefined
   * at once if it may, and otherwise a promise for the reason of its abort, or for undefined if the outage ends soon.
   */
  check(id: TransactionId, participant: ParticipantName | undefined): Promise<Reason | undefined> | undefined {
    if (participant === this.#own || !(this.isOutage || this.#alone.has(id))) return undefined
    return this.#availability.lastingProblem().then((problem) => {
      if (problem === undefined) return this.#alone.has(id) ? skippedCommits : undefined
      const message = `Verdict is unavailable, so ${participant ?? 'a setting'} cannot be used. The callback has run up to that point. Try again later. ${problem}`
      return cutReason({ code: reasonCodes.unreachable, message, retryable: true })
    })
  }
}

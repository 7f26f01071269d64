import { cutReason, type ParticipantName, type Reason, reasonCodes } from '@verdict/protocol'

/** How a client learns that it cannot reach the servers. */
export interface Availability {
  /** Why no transaction can reach the servers now. Undefined if one can. */
  problem(): string | undefined
  /** Waits briefly for the problem to clear, and returns it otherwise. */
  lastingProblem(): Promise<string | undefined>
  /** Whether the service's own instance and the ids of its group are at hand, which is all that local work needs. */
  canWorkAlone(): boolean
}

/** Implements `duringOutage: 'local'`: a transaction may begin in an outage, and is checked later (rule R42). */
export class LocalWorkInOutage {
  readonly #availability: Availability
  readonly #own: ParticipantName

  constructor(availability: Availability, own: ParticipantName) {
    this.#availability = availability
    this.#own = own
  }

  /** Whether the servers cannot be reached now. */
  get isOutage(): boolean {
    return this.#availability.problem() !== undefined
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
  check(participant: ParticipantName | undefined): Promise<Reason | undefined> | undefined {
    if (participant === this.#own || !this.isOutage) return undefined
    return this.#availability.lastingProblem().then((problem) => {
      if (problem === undefined) return undefined
      const message = `Verdict is unavailable, so ${participant ?? 'a setting'} cannot be used. The callback has run up to that point. Try again later. ${problem}`
      return cutReason({ code: reasonCodes.unreachable, message, retryable: true })
    })
  }
}

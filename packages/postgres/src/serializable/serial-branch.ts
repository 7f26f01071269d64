import { type ParticipantName, type Reason, reasonCodes, type TransactionId, type Turn } from '@verdict/protocol'
import { timers } from '@verdict/runtime'
import { attempt, type Refused, reason } from '@verdict/sql'
import type { Connection } from '../connection/connection.ts'
import { reasonOf, sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'
import { checkFloorInView } from '../journal/floor.ts'
import type { Anchor, Anchors } from './anchors.ts'
import { joinAnchor, keepSerialLock, takeSerialLock, touchJournal, undone, workSavepoint } from './statements.ts'

/** `checkFloorInView` fails if the floor has risen since the branch began, so only a young branch uses it. */
const youngMs = 1_000

const anchorLost = reason(
  reasonCodes.notSerializable,
  'The branch could not be checked for serializability, because the prepared transaction that guards it is gone. Retry the transaction.',
  true,
)

/** What a serializable branch sends besides the statements of any branch (rule R40). */
export class SerialBranch {
  readonly #connection: Connection
  readonly #participant: ParticipantName
  readonly #mode: Turn
  readonly #anchors: Anchors
  readonly #begunAtMs = timers.nowMs()
  readonly #locking: Promise<unknown>
  /** False if the wait has timed out. The branch then runs anyway, because the serial lock serves only progress. */
  #hasLock = false
  #anchor: Anchor | undefined
  /** Whether `validate` has undone the work of the branch, which must then not commit. */
  #isUndone = false

  /** Create it before BEGIN is sent. The anchor is made while the branch works, so the vote seldom waits. */
  constructor(connection: Connection, participant: ParticipantName, mode: Turn, anchors: Anchors) {
    this.#connection = connection
    this.#participant = participant
    this.#mode = mode
    this.#anchors = anchors
    anchors.anchorFor(connection)
    const own = connection.proxied ? [connection.proxied.check] : []
    this.#locking = attempt(connection.script([...own, ...takeSerialLock(participant, mode)])).then((failure) => {
      this.#hasLock = !(failure instanceof Error)
    })
  }

  /** Waits for an anchor, which `check` and `afterRow` need. Returns why the branch cannot commit. */
  async findRefusal(): Promise<Reason | undefined> {
    return this.#isUndone ? anchorLost : await this.#waitForAnchor()
  }

  /** Called when the branch has ended or is prepared. */
  end(): void {
    if (this.#anchor !== undefined) this.#anchor.users -= 1
    this.#anchor = undefined
  }

  /** The row must be written outside of the savepoint, where no statement has made the transaction read-only. */
  beforeRow(): void {
    this.#connection.script([`release ${workSavepoint}`]).catch(() => undefined) // the row then fails too
  }

  /**
   * Sends the checks that follow the journal row. After a failure, PREPARE and COMMIT roll back. Unless `checksFloor`
   * is set, the caller must check the floor (rule R12).
   */
  afterRow(id: TransactionId): {
    readonly checksFloor: boolean
    readonly failure: Promise<Refused | { readonly kind: 'expired' } | undefined>
  } {
    const checksFloor = timers.nowMs() - this.#begunAtMs < youngMs
    const checking = this.#connection.script([
      this.#join(),
      ...(this.#hasLock ? [keepSerialLock(this.#participant, this.#mode)] : []),
      ...(checksFloor ? undone([checkFloorInView(this.#participant, id)]) : []),
    ])
    const failure = attempt(checking).then((error) => {
      if (!(error instanceof Error)) return undefined
      if (sqlState(error) === sqlStates.notNullViolation) return { kind: 'expired' } as const
      return { kind: 'refused', reason: explain(error) } as const
    })
    return { checksFloor, failure }
  }

  /**
   * Checks the reads of a branch that writes no journal row. It sends its statements at once, and a COMMIT behind them
   * rolls back after a failure.
   */
  check(before: readonly string[] = [`release ${workSavepoint}`]): Promise<Reason | undefined> {
    return attempt(this.#connection.script([...before, ...touchJournal(), this.#join()])).then((error) =>
      error instanceof Error ? explain(error) : undefined,
    )
  }

  /**
   * Like `check`, for a branch that has written nothing, so that its COMMIT need not wait for a flush. Unless that
   * COMMIT is the transaction's outcome, hidden effects are undone first. The server still remembers the reads.
   */
  checkReader({ keepsEffects }: { readonly keepsEffects: boolean }): Promise<Reason | undefined> {
    const endWork = keepsEffects ? `release ${workSavepoint}` : `rollback to ${workSavepoint}`
    return this.check([endWork, 'set local synchronous_commit = off'])
  }

  /** Checks the reads of a branch that will roll back. Its code may still be running, so its work stays if possible. */
  async validate(): Promise<Reason | undefined> {
    const refusal = (await this.#waitForAnchor()) ?? (await this.check([]))
    if (refusal === undefined || refusal.retryable || this.#anchor === undefined) return refusal
    // A statement has failed, or has left a role or an access mode that cannot write.
    this.#isUndone = true
    return await this.check([`rollback to ${workSavepoint}`])
  }

  async #waitForAnchor(): Promise<Reason | undefined> {
    await this.#locking
    if (this.#anchor === undefined) {
      this.#anchor = this.#anchors.anchorFor(this.#connection)
      this.#anchor.users += 1
    }
    return await this.#anchor.ready.then(
      () => undefined,
      (error: Error) => {
        this.end()
        return reasonOf(error)
      },
    )
  }

  #join(): string {
    if (this.#anchor === undefined) throw new Error('broken invariant: a branch has its anchor before it is checked')
    return joinAnchor(this.#anchor.key)
  }
}

function explain(error: Error): Reason {
  return sqlState(error) === sqlStates.divisionByZero ? anchorLost : reasonOf(error)
}

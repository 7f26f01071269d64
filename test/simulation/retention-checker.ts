import {
  type Announce,
  type DecidedBranch,
  type Epoch,
  parseId,
  type Token,
  type TransactionId,
} from '@verdict/protocol'
import type { DepartingMessage } from '@verdict/runtime/simulated'
import { InvariantError } from './invariant-error.ts'
import { readMessage } from './read-message.ts'
import type { System } from './system.ts'

/**
 * Checks retention (rules R11, R12): the group deletes only records that no process depends on, does not decide an id
 * after it has reported it as expired, and keeps a bounded number.
 */
export class RetentionChecker {
  readonly #system: System
  /** Outcomes that were sent. */
  readonly #outcomes = new Map<TransactionId, 'committed' | 'aborted'>()
  /** Ids that were reported as behind the horizon, without a record. */
  readonly #expired = new Set<TransactionId>()
  /** Branches and votes of the transactions whose outcomes were sent. */
  readonly #branches = new Map<TransactionId, readonly DecidedBranch[]>()
  readonly #forgotten = new Set<TransactionId>()
  /** Participants with a commit whose record is deleted. */
  readonly #knownToCommit = new Set<string>()
  /** Branches of aborted one-shot transactions whose record was deleted although the branch may have been opened. */
  readonly #unknownBranches = new Set<string>()
  /** One-phase commits: the group never has a record of them. */
  readonly #lone = new Set<TransactionId>()
  #horizon = 0 as Epoch
  /** The newest term that a leader has announced. */
  #term = 0

  constructor(system: System) {
    this.#system = system
  }

  /** How many transactions were reported as expired, and how many were deleted after their decision. */
  get counts(): { readonly expired: number; readonly forgotten: number } {
    return { expired: this.#expired.size, forgotten: this.#forgotten.size }
  }

  /** Called when an outcome is sent for the first time. */
  sent(id: TransactionId, outcome: 'committed' | 'aborted', by: string): void {
    // A participant that does not know of the deletion may send an abort late. A commit is deleted only after all have
    // applied it.
    if (outcome === 'committed' && this.#expired.has(id) && !this.#system.disaster?.hasLost(id))
      throw new InvariantError(`${by} sent the first commit of ${id} after it had expired`)
    this.#outcomes.set(id, outcome)
    const [record] = this.#system.running().flatMap((coordinator) => coordinator.record(id) ?? [])
    if (record !== undefined) this.#branches.set(id, record.branches)
  }

  decidedAlone(id: TransactionId): void {
    this.#lone.add(id)
  }

  /**
   * Whether the group could not know that a branch of this abort was opened (rule R11). It does not wait for a late
   * vote of a participant that has never committed before.
   */
  wasUnknownToGroup(participant: string, id: TransactionId): boolean {
    return this.#unknownBranches.has(`${participant} ${id}`)
  }

  /** Whether the horizon, as a leader announced it, has passed the id. */
  isBehind(id: TransactionId): boolean {
    return parseId(id).epoch <= this.#horizon
  }

  /** Checks what a message reports about deleted records, when it is sent. */
  departed(departing: DepartingMessage): void {
    const { from } = departing
    const message = readMessage(departing)
    switch (message?.type) {
      case 'announce':
        this.#announced(from, message)
        break
      case 'decided':
        if (message.answer.kind === 'expired') this.#expire(from, message.id)
        break
      case 'looked':
        for (const { kind, id } of message.found) if (kind === 'expired') this.#expire(from, id)
        break
      case 'inquiryAnswer':
        for (const { id, answer } of message.answers) if (answer === 'expired') this.#expire(from, id)
        break
      case 'sweepAnswer':
        for (const { id, answer } of message.answers) if (answer === 'forgotten') this.#checkDeletion(from, id)
        break
      default:
    }
  }

  /** Records and rows behind the horizon, except commits that a branch never acknowledged. */
  leftovers(): string[] {
    const isOld = (id: TransactionId): boolean => parseId(id).epoch <= this.#horizon && !this.#isUnseen(id)
    const old = [...this.#outcomes.keys()].filter(isOld)
    return [
      ...this.#system.running().flatMap((coordinator) => {
        const retained = old.filter((id) => coordinator.record(id) !== undefined)
        return retained.map((id) => `${coordinator.status().replica} keeps the record of ${id}`)
      }),
      ...this.#system.banks.flatMap(({ name, database }) =>
        database.rows().flatMap(({ id, state }) => (isOld(id) ? [`${name} keeps a row ${state} of ${id}`] : [])),
      ),
    ]
  }

  /** Whether an operator has resolved a branch that never acknowledged the commit: its record is kept for good. */
  #isUnseen(id: TransactionId): boolean {
    const records = this.#system.running().flatMap((coordinator) => coordinator.record(id) ?? [])
    return records.some(
      ({ outcome, hazards }) => outcome === 'committed' && hazards.some(({ kind }) => kind === 'never-acknowledged'),
    )
  }

  /** Whether the horizon has passed all outcomes. */
  isAllBehind(): boolean {
    return [...this.#outcomes.keys(), ...this.#lone].every((id) => this.isBehind(id))
  }

  /** A leader announces its own state: records that it no longer has must be behind its horizon, and settled. */
  #announced(from: string, { term, horizon }: Announce): void {
    this.#horizon = Math.max(this.#horizon, horizon) as Epoch
    // A deposed leader that does not know it yet still announces after an operator's `retry`. It lacks the newest
    // records.
    if (term < this.#term) return
    this.#term = term
    const coordinator = this.#system.coordinators.get(from)
    if (coordinator === undefined) return
    const known = new Set(this.#knownToCommit)
    for (const [id, outcome] of this.#outcomes) {
      if (coordinator.record(id) !== undefined || this.#forgotten.has(id)) continue
      this.#forgotten.add(id)
      // The record is lost with the group, not deleted.
      if (this.#system.disaster?.hasLost(id)) continue
      if (parseId(id).epoch > horizon)
        throw new InvariantError(`${from} has forgotten ${id} before the horizon ${horizon}`)
      for (const { participant, vote, token } of this.#branches.get(id) ?? []) {
        if (outcome === 'committed' && vote === 'prepared') this.#knownToCommit.add(participant)
        if (outcome === 'aborted' && token === undefined && !known.has(participant))
          this.#unknownBranches.add(`${participant} ${id}`)
      }
      if (outcome === 'committed') this.#checkDone(from, id)
    }
  }

  /** A commit is deleted only when none of its branches is prepared any more. */
  #checkDone(from: string, id: TransactionId): void {
    for (const { name, database } of this.#system.banks) {
      if (this.#system.losses.has(name, id)) continue
      // A late copy of a branch that only read may still be prepared. Its inquiry is answered with `expired`.
      const counted = this.#branches
        .get(id)
        ?.find(({ participant, vote }) => participant === name && vote === 'prepared')
      const isCounted = (branch: { readonly id: TransactionId; readonly token: Token }): boolean =>
        branch.id === id && branch.token === counted?.token
      if (database.prepared().some((prepared) => isCounted(prepared.name)))
        throw new InvariantError(`${from} has forgotten ${id}, which ${name} holds prepared`)
    }
  }

  /**
   * After a restore, a participant's committed rows are the only evidence of a commit. They may be deleted only after
   * the group has recorded it (rule R13).
   */
  #checkDeletion(from: string, id: TransactionId): void {
    if (!this.#system.disaster?.isOfBefore(id)) this.#expire(from, id)
    else if (this.#system.coordinators.get(from)?.record(id) === undefined)
      throw new InvariantError(`${from} allows the deletion of a row of ${id} before it has recorded the commit`)
  }

  #expire(from: string, id: TransactionId): void {
    const record = this.#system.coordinators.get(from)?.record(id)
    if (record !== undefined) throw new InvariantError(`${from} reports ${id} as expired, and has a record of it`)
    if (this.#outcomes.get(id) === 'committed' && !this.#system.disaster?.hasLost(id)) this.#checkDone(from, id)
    this.#expired.add(id)
  }
}

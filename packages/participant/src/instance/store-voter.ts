import { ownerOf, type TransactionId } from '@verdict/protocol'
import { FairQuota } from '@verdict/runtime'
import type { SealedList } from '../core/branch.ts'
import type { Row } from '../core/row.ts'
import { busyUnderway, type UnsignedVote, voteFor } from '../core/unsigned-vote.ts'
import type { BranchTable } from './branch-table.ts'
import type { InDoubtBranches } from './in-doubt-branches.ts'
import type { InstanceContext } from './instance-context.ts'

/** Votes according to the journal rows in the store, regardless of which instance wrote them (rules R5, R13). */
export class StoreVoter {
  readonly #context: InstanceContext
  readonly #table: BranchTable
  readonly #inDoubt: InDoubtBranches
  readonly #readRow: (id: TransactionId) => Promise<Row>
  /** The lookups in progress, counted per transaction owner. */
  readonly #lookups: FairQuota

  /** @param look reads a row from the resource, and rejects if that fails */
  constructor(
    context: InstanceContext,
    table: BranchTable,
    inDoubt: InDoubtBranches,
    look: (id: TransactionId) => Promise<Row>,
  ) {
    this.#context = context
    this.#table = table
    this.#inDoubt = inDoubt
    this.#readRow = look
    this.#lookups = new FairQuota(context.settings.maxLooks)
  }

  /**
   * Votes on this branch list according to the transaction's journal row. If there is no row, sends the vote
   * `otherwise`.
   */
  async vote(id: TransactionId, { list, digest }: SealedList, otherwise: UnsignedVote): Promise<void> {
    const { dropped, publisher } = this.#context
    if (this.#lookups.isSpent(ownerOf(id))) {
      dropped('maxLooks')
      publisher.vote(id, digest, busyUnderway)
      return
    }
    const row = await this.look(id)
    // Keep the branch list for a later inquiry, because the instance that prepared the branch may have died, and its
    // copy of the list with it (rule R6).
    if (row.state === 'prepared' && row.digest === digest) {
      this.#inDoubt.found({ id, digest, token: row.token, list }, false)
    }
    publisher.vote(id, digest, voteFor(this.#withResults(id, row), digest, otherwise))
  }

  /** Reads the journal row of an id. Returns `underway` if the resource fails. Never rejects. */
  async look(id: TransactionId): Promise<Row> {
    const owner = ownerOf(id)
    this.#lookups.take(owner)
    try {
      return await this.#readRow(id)
    } catch (error) {
      this.#context.threw(id, 'looking for a row', error)
      return { state: 'underway' }
    } finally {
      this.#lookups.giveBack(owner)
    }
  }

  /**
   * Adds the results of a prepared one-shot to its row. The store may not show them, but the instance that ran the
   * one-shot has them in memory.
   */
  #withResults(id: TransactionId, row: Row): Row {
    if (row.state !== 'prepared' || row.results !== undefined) return row
    const results = this.#table.results(id, row.token)
    return results === undefined ? row : { ...row, results }
  }
}

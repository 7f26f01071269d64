import { termAt } from '../../src/core/leader/log.ts'
import type { RaftState } from '../../src/core/leader/state.ts'
import type { Entry, LogIndex, ReplicaId } from '../../src/core/log/entry.ts'
import { check, Invariants } from './invariants.ts'

/** The guarantees of Raft (Raft paper, figure 3). */
export class RaftInvariants extends Invariants {
  /** The term of each committed entry, and the term in which it was committed. */
  readonly #committed = new Map<number, { readonly term: number; readonly inTerm: number }>()
  readonly #positions = new Map<string, string>()
  readonly #matched = new WeakSet<Entry>()

  /**
   * The same term at an index implies the same command there, and the same term before it: by induction, the same log.
   */
  protected override checkLog(id: ReplicaId, { log }: RaftState): void {
    for (let index = log.entries.length - 1; index >= 0; index--) {
      const entry = log.entries[index] as Entry
      if (this.#matched.has(entry)) return
      const before = index === 0 ? log.baseTerm : log.entries[index - 1]?.term
      const key = `${entry.index} ${entry.term}`
      const position = `${before} ${entry.kind} ${Buffer.from(entry.command).toString('latin1')}`
      const first = this.#positions.get(key)
      check(first === undefined || first === position, () => `${id} has ${position} at ${key}, others ${first}`)
      this.#positions.set(key, position)
      this.#matched.add(entry)
    }
  }

  /** A leader has everything that was committed in earlier terms (section 5.4.3). */
  protected override checkLeader(id: ReplicaId, { log }: RaftState, term: number): void {
    for (const [index, committed] of this.#committed) {
      // Entries committed in later terms may be missing: this leader may have won an old term late.
      if (committed.inTerm >= term || index < log.baseIndex) continue
      const found = termAt(log, index as LogIndex)
      check(found === committed.term, () => `${id} leads term ${term} with ${found} at ${index}, not ${committed.term}`)
    }
  }

  protected override checkCommit(id: ReplicaId, state: RaftState, index: number): void {
    const term = termAt(state.log, index as LogIndex)
    if (term === undefined) return // trimmed in the same turn, or part of a state image; `apply` compares the results
    const first = this.#committed.get(index)
    if (first === undefined) {
      if (state.role.kind === 'leader') this.#onMajority(id, state, index, term)
      this.#committed.set(index, { term, inTerm: state.hardState.term })
    } else check(first.term === term, () => `${id} commits term ${term} at ${index}, others ${first.term}`)
  }

  /**
   * A committed entry is on the disks of a majority of the voters. A change of the membership may follow in the same
   * turn.
   */
  #onMajority(id: ReplicaId, { memberships }: RaftState, index: number, term: number): void {
    const isHeldBy = (voter: ReplicaId): boolean => {
      const flushed = this.flushedOf(voter)
      return flushed.termAt(index) === term || flushed.baseIndex > index
    }
    const isMajority = memberships.some(({ voters }) => 2 * voters.filter(isHeldBy).length > voters.length)
    check(isMajority, () => {
      const voters = memberships.map((membership) => membership.voters.join(' ')).join(', then ')
      return `${id} commits ${index}, which is on no majority of the disks of ${voters}`
    })
  }
}

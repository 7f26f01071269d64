import type { ParticipantName, WaitForCommits } from '@verdict/protocol'
import type { OtherBranches } from '@verdict/protocol/internal'
import type { Waits } from './cost.ts'

/** Tracks which branches of a transaction must wait for earlier commits again, because of work elsewhere (rule R38). */
export class WorkTracker {
  #option: WaitForCommits | undefined
  /** The participants whose branches have begun a wait since the last work of any other branch. */
  readonly #informed = new Set<ParticipantName>()
  readonly #withHiddenWork = new Set<ParticipantName>()
  readonly #waits: Waits | undefined

  constructor(option: WaitForCommits | undefined, waits: Waits | undefined) {
    this.#waits = waits
    this.#option = option
  }

  /** Gives the rest of the transaction the option `'always'`. */
  alwaysWait(): void {
    this.#option = 'always'
    this.noteWork(undefined)
  }

  /** Records that a statement or a call has ended, at this participant if there is one. */
  noteWork(at: ParticipantName | undefined): void {
    for (const participant of this.#informed) if (participant !== at) this.#informed.delete(participant)
  }

  /** Returns the field `waitForCommits` for the next call to a participant, whose branch then waits. */
  forCall(participant: ParticipantName): WaitForCommits | undefined {
    this.#takeNews(participant)
    return this.#option
  }

  /** Adds a branch's wait to the receipt. */
  noteWait(waitedMs: number | undefined): void {
    if (waitedMs) this.#waits?.set('earlier-commits', (this.#waits.get('earlier-commits') ?? 0) + waitedMs)
  }

  /** Returns the view for a branch in this process. */
  beside(participant: ParticipantName): OtherBranches {
    return {
      option: () => this.#option,
      takeNews: () => this.#takeNews(participant),
      noteWork: () => this.noteWork(participant),
      noteHiddenWork: () => void this.#withHiddenWork.add(participant),
      noteWait: (waitedMs) => this.noteWait(waitedMs),
    }
  }

  #takeNews(participant: ParticipantName): boolean {
    for (const other of this.#withHiddenWork) this.noteWork(other)
    const hasNews = !this.#informed.has(participant)
    this.#informed.add(participant)
    return hasNews
  }
}

import { type ParticipantName, type Reason, reasonCodes, type WaitForCommits } from '@verdict/protocol'
import type { OtherBranches } from '@verdict/protocol/internal'
import type { Waits } from './cost.ts'

/** What the other branches have done since a branch last waited. */
type News = 'nothing' | 'work' | 'lock'

/** Tracks which branches of a transaction must wait for earlier commits, because of work elsewhere (rule R38). */
export class LockTracker {
  #option: WaitForCommits | undefined
  #acceptsNonWaiting = false
  readonly #news = new Map<ParticipantName, News>()
  /** The news for a branch that opens later. */
  #allNews: News
  readonly #withHiddenLocks = new Set<ParticipantName>()
  readonly #waits: Waits | undefined

  constructor(option: WaitForCommits | undefined, hasLease: boolean, waits: Waits | undefined) {
    this.#waits = waits
    this.#option = option
    this.#allNews = hasLease ? 'lock' : 'nothing'
  }

  /** Gives the rest of the transaction the option `'always'`. */
  alwaysWait(): void {
    this.#option = 'always'
    this.#acceptsNonWaiting = false
    this.noteWork(undefined, true)
  }

  /** Works like `alwaysWait`, but accepts participants that cannot wait, unless the caller has set `'always'`. */
  alwaysWaitWherePossible(): void {
    if (this.#option === 'always') return
    this.alwaysWait()
    this.#acceptsNonWaiting = true
  }

  /** Records that a statement or a call has ended, at this participant if there is one. */
  noteWork(at: ParticipantName | undefined, mayHaveLocked: boolean): void {
    for (const [participant, news] of this.#news)
      if (participant !== at && news !== 'lock') this.#news.set(participant, mayHaveLocked ? 'lock' : 'work')
    if (this.#allNews !== 'lock') this.#allNews = mayHaveLocked ? 'lock' : 'work'
  }

  /**
   * Returns the wait for the next call to a participant.
   * @param isOwn whether the call only lets the caller's code use a branch, which then asks before each statement
   */
  forCall(participant: ParticipantName, isOwn: boolean): WaitForCommits | undefined {
    const news = this.#takeNews(participant)
    if (isOwn && news === 'work') this.#news.set(participant, news)
    if (this.#option === 'always' || this.#option === 'never') return this.#option
    if (news === 'lock') return 'after-locks'
    return this.#option === 'after-locks' ? undefined : 'after-calls'
  }

  /**
   * Records the reply to a call, and returns a reason if the transaction cannot rely on it.
   * @param locked undefined if the participant does not implement the waits, which the wire format leaves optional
   */
  noteReply(participant: ParticipantName, locked: boolean | undefined): Reason | undefined {
    this.noteWork(participant, locked !== false)
    if (this.#acceptsNonWaiting) return undefined
    if (locked !== undefined || this.#option !== 'always') return undefined
    const message = `${participant} does not implement waitForCommits, so it cannot honour 'always'. Remove the option, or implement the waits in that participant.`
    return { code: reasonCodes.callNotAllowed, message, retryable: false, participant }
  }

  /** Adds a branch's wait to the receipt. */
  noteWait(waitedMs: number | undefined): void {
    if (waitedMs) this.#waits?.set('earlier-commits', (this.#waits.get('earlier-commits') ?? 0) + waitedMs)
  }

  /** Returns the view for a branch in this process. */
  beside(participant: ParticipantName): OtherBranches {
    return {
      option: this.#option,
      takeWait: () => this.#takeWait(participant),
      noteWork: (mayHaveLocked) => this.noteWork(participant, mayHaveLocked),
      noteHiddenLocks: () => void this.#withHiddenLocks.add(participant),
      noteWait: (waitedMs) => this.noteWait(waitedMs),
    }
  }

  #takeWait(participant: ParticipantName): WaitForCommits | undefined {
    const news = this.#takeNews(participant)
    if (news === 'nothing') return undefined
    if (this.#option === 'always' || this.#option === 'never') return this.#option
    return news === 'lock' ? 'after-locks' : 'after-calls'
  }

  #takeNews(participant: ParticipantName): News {
    for (const other of this.#withHiddenLocks) this.noteWork(other, true)
    const news = this.#news.get(participant) ?? this.#allNews
    this.#news.set(participant, 'nothing')
    return news
  }
}
